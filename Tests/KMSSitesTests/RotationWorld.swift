// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSHealth
import KMSModel
import KMSRenewal
import KMSSites
import KMSSupport
import TestSupport
import Testing

/// One site with a renewer and two web servers. Every request checks that no served key has stopped signing.
final class RotationWorld {
    enum Command: CaseIterable { case rotate, compromise, forcedCompromise }

    struct Server {
        let name: String
        var chain: CertificateChain
        /// False while it neither syncs nor reports.
        var isUp = true
        /// The digests of keys that it uses outside the site.
        var otherKeys: [String]?
    }

    let web: SimulatedServer
    let renewer: SimulatedRenewer
    let first: CertificateChain
    var servers: [Server]
    /// Whether the servers sync while a command waits for them.
    var areServersPrompt = false
    /// The public keys that --force has taken from a server.
    private var forcedKeys: Set<[UInt8]> = []
    private var remainingRequests = Int.max
    private var countsReads = true

    var kms: MemoryKMS { web.kms }
    var now: Int64 { web.clock.time.seconds }

    init(_ ending: KeyHistory.Ending) throws {
        web = try SimulatedServer(.joined, isListed: true)
        renewer = try SimulatedRenewer(of: web)
        first = try #require(web.kms.stored)
        servers = ["web1", "web2"].map { [first] in Server(name: $0, chain: first) }
        kms.ending = ending
        kms.importedVersions = []
        kms.onRequest = { [unowned self] in try request(isChange: $0) }
        renewer.onRequest = { [unowned self] in try request(isChange: true) }
        sync()
    }

    private func request(isChange: Bool) throws {
        if isChange || countsReads { remainingRequests -= 1 }
        guard remainingRequests >= 0 else { throw CommandFailure(.unreachable, "the command was killed") }
        guard isChange else { return }
        if areServersPrompt { sync() }
        expectServedKeysToSign()
    }

    func expectServedKeysToSign() {
        for server in servers where !forcedKeys.contains(server.chain.publicKeyInfo) {
            // A restore loses keys, and no program can prevent that.
            guard let key = try? kms.version(ofKey: "www", for: server.chain) else { continue }
            #expect(key.canSign, "\(server.name) has lost its key")
        }
    }

    /// Each running server takes the stored chain, and reports.
    func sync() {
        guard let stored = kms.stored else { return }
        for index in servers.indices where servers[index].isUp && web.canSign(stored) { servers[index].chain = stored }
        renewer.kms.servings = servers.map { server in
            let site = ServerReport.Site(
                key: "www", name: "www", chain: server.chain, state: "ok", isFailure: false, cause: nil)
            return .init(
                server: server.name, host: server.name, lastReport: now, standing: server.isUp ? .current : .silent,
                site: site)
        }
        renewer.kms.servers = servers.map { server in
            var row = FleetTable.Server(name: server.name, appID: server.name, role: .server)
            row.last_report = now
            row.unmanaged_keys = server.otherKeys
            return row
        }
    }

    /// Runs a command, of which only the first requests have an effect. Returns whether it had more.
    @discardableResult
    func run(_ command: Command, killedAfter requests: Int, countsReads: Bool = true) -> Bool {
        remainingRequests = requests
        self.countsReads = countsReads
        defer { remainingRequests = .max }
        try? run(command)
        return remainingRequests < 0
    }

    func run(_ command: Command) throws {
        if command == .forcedCompromise { forcedKeys.formUnion(try kms.versions.map { try $0.subjectPublicKeyInfo() }) }
        let fleet = try FleetAccess(session: SharedSession { self.renewer.kms }, renewers: [renewer.renewer()])
        let wait = SiteWait(seconds: 0, isForced: command == .forcedCompromise)
        let rotation = try SiteRotation(fleet.site(named: "www"), fleet, wait)
        _ =
            try command == .rotate
            ? rotation.rotate() : rotation.replaceCompromised(resumes: rotation.meansRecordedTheft)
    }

    /// Runs the renewer and the servers' syncs. The pauses outlast the renewer's own after a failed order.
    func runTimers(rounds: Int = 3) throws {
        for _ in 0..<rounds {
            try renewer.run()
            sync()
            web.clock.advance(seconds: 7 * 3_600)
            expectServedKeysToSign()
        }
    }

    /// What `kmsctl status` finds on the renewer.
    func findings() throws -> [Finding] {
        let site = try #require(try GroupContents(renewer.kms).sites.first)
        var facts = try RotationFacts(site, kms.history(ofKey: "www"), state: renewer.revocations, now: now)
        try facts.readReports(from: renewer.kms)
        return RotationRules.findings(facts)
    }

    /// For each version, whether it signs.
    func signing() throws -> [Bool] { try kms.history(ofKey: "www").versions.map(\.canSign) }
}
