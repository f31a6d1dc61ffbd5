// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSNginx
import OpenSSLCrypto

/// A site's CA, account and environment.
package struct ACMESettings {
    package var options: LegoOptions
    package let stateDirectory: String

    package var lego: Lego {
        let lego = Lego(state: stateDirectory, options: options)
        lego.isQuiet = true
        return lego
    }
}

/// Runs renewals with the same options and variables under the timer and in a shell.
package struct SiteRenewer {
    private let host: SiteHost
    private let challenge: HTTPChallenge
    private let siteVariables: SiteVariables = SiteVariables()

    package init(_ host: SiteHost) {
        self.host = host
        challenge = HTTPChallenge(host.nginx)
    }

    /// - Parameter inherited: the variables of the process that runs the renewal.
    package func settings(of site: Site, inherited: [String: String] = ProcessInfo.processInfo.environment) throws
        -> ACMESettings
    {
        if let unit = try site.unitOptions {
            let variables = inherited.merging(unit.variables) { _, own in own }
            return ACMESettings(
                options: try LegoOptions(unit.words("LEGO_OPTIONS"), variables: variables),
                stateDirectory: site.stateDirectory)
        }
        guard let renewal = site.renewal else { throw site.notRenewedBySync }
        // A DNS provider's variable from a shell would be missing under the timer.
        var variables = inherited.filter { ChildEnvironment.isBasic($0.key) || SiteRenewal.isSaved(variable: $0.key) }
        variables.merge(renewal.variables) { _, own in own }
        variables.merge(try siteVariables.variables(of: site)) { _, own in own }
        let account = ["--server", renewal.server, "--email", renewal.email, "--accept-tos"]
        var challengeWords = renewal.httpPort.map(challenge.legoOptions) ?? []
        if let webroot = renewal.inherited?.webroot, try !LegoOptions(renewal.legoOptions).choosesChallenge {
            challengeWords = ["--http", "--http.webroot", webroot]
        }
        var options = try LegoOptions(account + challengeWords + renewal.legoOptions, variables: variables)
        options.setDefault("preferred-chain", renewal.inherited?.preferredChain)
        options.setDefault("profile", renewal.inherited?.profile)
        // lego's options can select another CA.
        if try options.server == LegoOptions(account).server { options.importedAccount = renewal.inherited?.account }
        return ACMESettings(options: options, stateDirectory: site.stateDirectory)
    }

    package func withRenewal<Value>(
        of site: Site, _ options: Renewal.Options = .init(), isTest: Bool = false, connect: @escaping Connect,
        _ body: (Renewal) throws -> Value
    ) throws -> Value {
        var settings = try settings(of: site)
        if isTest { settings.options = settings.options.forDryRun }
        // A move to another key begins with its chain, and `sites.json` follows after the deployment.
        let storedKey: String? = try? site.store?.readFile()?.keyName
        let renewal = Renewal(
            key: storedKey ?? site.key ?? site.name, options: options, store: site.store ?? ChainStore(file: nil),
            acme: host.acmeClient(settings), state: try site.renewalState, rules: host.rules, connect: connect)
        renewal.kmsTime = { (try? connect() as? AdminClient)?.target.serverTime() }
        do {
            return try body(renewal)
        } catch var failure as CommandFailure where failure.code == .issuance && failure.cause == nil {
            if let gap = challengeGap(of: site, hosts: renewal.names.map(\.text)) { failure.remedy = gap.sentence }
            throw failure
        }
    }

    /// Why NGINX would not answer the CA's challenge for one of these hosts.
    package func challengeGap(of site: Site, hosts: [String]) -> CommandFailure? {
        guard let port = site.renewal?.httpPort,
            !challenge.servers(for: hosts, port: port).allSatisfy(challenge.isIncluded)
        else { return nil }
        return CommandFailure(
            .issuance, "a server block on port \(port) lacks `\(challenge.directive)`",
            remedy: "Add it as the block's first line, and reload NGINX.")
    }
}

extension Site {
    /// The timer that renews it on this machine.
    package var timer: String? {
        switch renewer {
        case .sync: SyncTimer.name
        case .unit: Timers.renewal(of: key ?? name)
        case .elsewhere, .unknown: nil
        }
    }
}
