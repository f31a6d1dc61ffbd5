// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSAdmin
import KMSChains
import KMSFleet
import KMSHealth
import KMSModel
import KMSNginx
import KMSServing
import KMSSites
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// A `SimulatedServer` whose NGINX can fail in further ways, and whose KMS keeps its reports.
final class FaultyServer: ServerControl {
    let web: SimulatedServer
    let kms: ReportingKMS
    var isStopped = false
    var failsTest = false
    /// The chain with which NGINX loads, but completes no handshake.
    var unusable: CertificateChain?
    var trustsCA = true
    var restartSeconds = 0
    /// Called whenever kmsctl looks for its workers.
    var onLook: () -> Void = {}
    /// Sees each handshake first, and can fail it.
    var intercept: (TLSProbe) -> TLSProbe.Failure? = { _ in nil }
    /// The real NGINX, for the test of the next start.
    var program: NginxProgram?
    /// Whether a site needs a recent sync.
    var checksSchedule = false
    /// Adds what only systemd or a second KMS can show.
    var amend: (inout Observation) -> Void = { _ in }

    init(_ kind: SimulatedServer.Kind) throws {
        web = try SimulatedServer(kind, isListed: true)
        kms = ReportingKMS(web.kms)
    }

    // MARK: Files

    var siteFile: String { "kms/www.pem" }

    func text(of name: String) -> String { String(decoding: web.files[name] ?? Data(), as: UTF8.self) }

    func write(_ text: String, to name: String) throws { try Data(text.utf8).write(to: URL(filePath: web.path(name))) }

    func replace(_ old: String, with new: String, in name: String = "nginx.conf") throws {
        try #require(text(of: name).contains(old))
        try write(text(of: name).replacingOccurrences(of: old, with: new), to: name)
    }

    func mode(of name: String) throws -> Int? {
        try FileManager.default.attributesOfItem(atPath: web.path(name))[.posixPermissions] as? Int
    }

    func setMode(_ mode: Int, of name: String) throws {
        try FileManager.default.setAttributes([.posixPermissions: mode], ofItemAtPath: web.path(name))
    }

    /// Writes the chain into the site's file, with a reference to the newest key.
    func install(_ chain: CertificateChain, reloads: Bool = true) throws {
        let reference = try #require(try kms.view(kms.key("www")).reference())
        try write(reference + String(decoding: chain.pem(), as: UTF8.self), to: siteFile)
        if reloads { _ = try web.reload(watchingWorkers: false, seconds: 0) }
    }

    /// A chain that is newer than all earlier ones. By default, it is the site's next one.
    func chain(
        names: [String] = ["www.example.com"], key: PrivateKey? = nil, by ca: TestCA? = nil, startsIn delay: Int64 = 0,
        lifetime: Int64 = 90 * day, extensions: [CertificateExtension] = []
    ) throws -> CertificateChain {
        web.clock.advance(seconds: 1)
        let leaf = try #require(key ?? web.kms.versions.last).certificate(
            from: Timestamp(seconds: web.clock.time.seconds + delay), names: names, lifetime: lifetime,
            by: ca ?? web.ca, extensions: extensions)
        return try CertificateChain(leaf, candidates: [(ca ?? web.ca).certificate])
    }

    // MARK: Commands

    func nginx() throws -> LocalNginx {
        var nginx = LocalNginx(try NginxConfiguration(path: web.path("nginx.conf")), program: program)
        nginx.control = self
        return nginx
    }

    func rules() throws -> CertificateRules {
        let context = try TestContext.get()
        let anchors = TrustAnchors(trustsCA ? [web.ca.certificate] : [], in: context)
        return CertificateRules(in: context, anchors: anchors) { self.web.clock.time }
    }

    func machine() throws -> Machine {
        var host = MachineSettings(rules: try rules())
        host.restartSeconds = restartSeconds
        host.acmeClient = { _ in self.web }
        host.session = { _ in
            SharedSession {
                guard self.web.isKMSUp else { throw CommandFailure(.unreachable, "the KMS is down") }
                return self.kms
            }
        }
        return try Machine(nginx(), host)
    }

    func observer() throws -> Observer {
        let observer = try Observer(machine())
        if checksSchedule { observer.timers = Timers() }
        return observer
    }

    @discardableResult
    func sync(_ options: SiteSync.Options = SiteSync.Options()) throws -> SiteSync.Outcome {
        let machine = try machine()
        guard checksSchedule || !options.checksListeners else {
            return try #require(try RenewingSync(machine, options) { try machine.syncedSites() }.run().outcomes.first)
        }
        let sync = SiteSync(machine, options: options)
        if checksSchedule { sync.observer.timers = Timers() }
        return try #require(try sync.run(machine.syncedSites()).first)
    }

    func status(_ depth: Observer.Depth = .full) throws -> SiteStatus {
        let observer = try observer()
        let observed = observer.status(of: try #require(observer.machine.installations.first), depth)
        var observation = observed.observation
        amend(&observation)
        return SiteStatus(observed.site, observation)
    }

    // MARK: NGINX

    var isRunning: Bool {
        onLook()
        return !isStopped
    }

    func test() throws(Subprocess.Failure) -> Int {
        guard !failsTest else { throw Subprocess.Failure(reason: "exited with status 1") }
        return try web.test()
    }

    func reload(watchingWorkers: Bool, seconds: Int) throws(Subprocess.Failure) -> Reload {
        try web.reload(watchingWorkers: watchingWorkers, seconds: seconds)
    }

    func response(to probe: HTTPProbe) -> HTTPProbe.Response { web.response(to: probe) }

    func certificates(at probe: TLSProbe, like expected: Certificate) throws(TLSProbe.Failure) -> [Certificate] {
        if let failure = intercept(probe) { throw failure }
        guard !isStopped else { throw TLSProbe.Failure(reason: "Connection refused", isConnected: false) }
        guard web.loaded?.der != unusable?.der else { throw TLSProbe.Failure(reason: "internal error") }
        return try web.certificates(at: probe, like: expected)
    }
}

/// The message of the error that `body` throws.
func failureMessage(_ body: () throws -> Void) -> String {
    do {
        try body()
        return "no failure"
    } catch {
        return CommandFailure(error).message
    }
}
