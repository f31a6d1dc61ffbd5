// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSRenewal
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// A web server as the renewer of its own sites. Their chains are in its folder, and its own credential signs the CSRs.
package struct ServerRenewer {
    /// Is called again and again while lego works on a task.
    package var whileWaiting: () -> Void = {}

    private let host: MachineSettings
    private let option: String
    private let directory: String
    private let challenge: HTTPChallenge
    private let challengeTest: ChallengeTest
    private let siteVariables: SiteVariables = SiteVariables()

    package init(_ nginx: LocalNginx, _ host: MachineSettings) {
        self.host = host
        option = nginx.option
        directory = nginx.directory
        challenge = HTTPChallenge(nginx)
        challengeTest = ChallengeTest(nginx, challenge)
    }

    /// - Parameter status: as a sync has just left it.
    package func task(
        for status: SiteStatus, _ request: Renewal.Options, turn: RenewalTask.Turn, connect: @escaping Connect
    ) -> RenewalTask {
        let site = status.site
        var task = RenewalTask(site.name, chain: status.observation.storedChain, turn: turn) {
            var job = try job(for: site, connect: connect)
            job.acme?.whileWaiting = { _ in whileWaiting() }
            return job
        }
        task.options = {
            // Other commands work while the earlier orders run.
            let entry = try SiteList(inDirectory: directory).sites.first { $0.name == site.name }
            guard entry?.renewal != nil else { return nil }
            var options = request
            // The chain may be lost, or be for a key that the KMS no longer has.
            let chain = (try? site.store?.readFile()) ?? status.observation.installed
            if options.newKey == nil, let key = chain?.keyName ?? site.key {
                // The order reports why the KMS does not show the key.
                options.newKey = try? connect().pendingSuccessor(ofKey: key, chain)
            }
            guard options.names.isEmpty else { return options }
            options.names = chain?.names ?? site.hosts.filter(\.isCertifiable).map(AlternativeName.init(text:))
            return options
        }
        return task
    }

    package func job(for site: InstalledSite, connect: @escaping Connect) throws -> RenewalJob {
        // A move to another key begins with its chain, and `sites.json` follows after the deployment.
        let stored = try? site.store?.readFile()
        var job = RenewalJob(
            key: stored?.keyName ?? site.key ?? site.name, store: site.store ?? ChainStore(file: nil),
            source: .acme(try settings(of: site, inherited: ProcessInfo.processInfo.environment)),
            state: try site.renewalState,
            rules: host.rules, connect: connect)
        job.client = host.acmeClient
        job.recordsChecks = true
        job.stolenKeyRemedy =
            "Run `kmsctl site rotate \(site.name.shellWord)\(option) --compromised` as the administrator."
        job.selector = site.name.shellWord + option
        job.siteNames = stored?.names.map(\.text)
        job.remedy = { failure, renewal in
            guard case .failedChallenge? = failure.cause else { return nil }
            return challengeGap(of: site, hosts: renewal.names.map(\.text))?.sentence
        }
        return job
    }

    /// Why the site's last run failed. This needs no KMS.
    func lastFailure(of site: InstalledSite) throws -> CommandFailure? {
        guard try site.renewalState.read().hasFailure else { return nil }
        return try job(for: site) { throw CommandFailure(.unreachable, "the KMS is not asked") }.lastFailure()
    }

    package func settings(of site: InstalledSite, inherited: [String: String]) throws -> ACMESettings {
        guard let renewal = site.renewal else { throw site.notSelfRenewed }
        let former = renewal.inherited
        var challengeWords = renewal.httpPort.map(challenge.legoOptions) ?? []
        if let webroot = former?.webroot, try !LegoOptions(renewal.legoOptions).choosesChallenge {
            challengeWords = ["--http", "--http.webroot", webroot]
        }
        var settings = try ACMESettings(
            server: renewal.server, email: renewal.email, words: challengeWords + renewal.legoOptions,
            variables: renewal.variables.merging(siteVariables.variables(ofSite: site.name, hosts: site.hosts)) {
                _, own in own
            },
            inherited: inherited, unit: .sync, stateDirectory: site.stateDirectory)
        if let former { settings.request(former.preferences) }
        // lego's options can select another CA.
        if try settings.options.server == LegoOptions(["--server", renewal.server]).server {
            settings.options.importedAccount = former?.account
        }
        return settings
    }

    /// Why NGINX would not answer the CA's challenge for one of these hosts.
    package func challengeGap(of site: InstalledSite, hosts: [String]) -> CommandFailure? {
        guard let port = site.renewal?.httpPort else { return nil }
        if challenge.servers(for: hosts, port: port).allSatisfy(challenge.isIncluded) {
            return challengeTest.gap(forOwn: hosts, port: port)
        }
        return CommandFailure(
            .issuance, "a server block on port \(port) lacks `\(challenge.directive)`",
            remedy: "Run `kmsctl nginx sync`, which adds it. If a template writes that file, add the line there too.")
    }
}

extension String {
    /// Whether a certificate can have this server name, unlike a regular expression or `localhost`.
    fileprivate var isCertifiable: Bool { contains(".") && HostName.parse(String(trimmingPrefix("*."))) != nil }
}
