// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSNginx

/// How an adopted site gets its certificates. The chain is in a local file, because the server's credential only signs.
struct SiteRenewal: Codable, Equatable {
    let server: String
    let email: String
    /// The port of the HTTP challenge; nil if `legoOptions` choose a challenge.
    let httpPort: UInt16?
    let legoOptions: [String]
    /// The `LEGO_CA_` variables of the adoption.
    let variables: [String: String]
    let stateDirectory: String
}

/// Runs renewals with the same options and variables under the timer and in a shell.
struct SiteRenewer {
    private let directory: String
    private let challenge: HTTPChallenge
    private let rules: CertificateRules
    private let unitOptions: OptionsFile?

    init(_ nginx: LocalNginx, rules: CertificateRules) throws {
        (directory, challenge, self.rules) = (nginx.directory, HTTPChallenge(nginx), rules)
        let path = Environment.value("KMSCTL_OPTIONS_FILE") ?? SyncTimer.optionsFile
        unitOptions = PrivateFile.exists(path) ? try OptionsFile(path: path) : nil
    }

    static func state(of site: SiteList.Site, in directory: String) throws -> RenewalState {
        try RenewalState(
            directory: site.renewal?.stateDirectory ?? RenewalState.defaultDirectory, key: site.key,
            scope: [site.slot, "\(directory)/\(site.chainFile)"])
    }

    /// Returns nil for a site without renewal.
    func withRenewal<Result>(
        of site: SiteList.Site, _ options: Renewal.Options = .init(), isTest: Bool = false, session: SharedSession,
        _ body: (Renewal) throws -> Result
    ) throws -> Result? {
        guard let settings = site.renewal else { return nil }
        for (name, value) in settings.variables { setenv(name, value, 1) }
        defer { for name in settings.variables.keys { unsetenv(name) } }
        unitOptions?.exportVariables()
        let account = ["--server", settings.server, "--email", settings.email, "--accept-tos"]
        var lego = try LegoOptions(
            account + (settings.httpPort.map(challenge.legoOptions) ?? []) + settings.legoOptions)
        lego.variables = Set((unitOptions?.variables ?? [:]).keys)
        let acme = Lego(state: settings.stateDirectory, options: isTest ? lego.forDryRun : lego)
        acme.isQuiet = true
        let renewal = Renewal(
            key: site.key, options: options, store: ChainStore(file: "\(directory)/\(site.chainFile)"),
            acme: acme,
            state: try Self.state(of: site, in: directory), rules: rules, connect: session.get)
        renewal.kmsTime = { (try? session.get() as? AdminClient)?.target.serverTime() }
        do {
            return try body(renewal)
        } catch var failure as CommandFailure where failure.code == .issuance {
            if let port = settings.httpPort,
                !challenge.servers(for: renewal.names.map(\.text), port: port).allSatisfy(challenge.isIncluded)
            {
                failure.remedy =
                    "A server block on port \(port) lacks `\(challenge.directive)`. Add it as the block's first line, and reload NGINX."
            }
            throw failure
        }
    }
}
