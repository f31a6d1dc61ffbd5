// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx
import KMSRenewal
import KMSServices
import KMSServing
import KMSSites
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// A web server with one site, or with those that a test adds. Its files are real, and its NGINX, KMS, CA and clock are fakes.
final class SimulatedServer {
    enum Kind: CaseIterable { case adoptedWithRenewal, adopted, joined }

    /// A `server` block as NGINX has loaded it.
    private struct Block {
        let names: [AlternativeName]
        let chain: CertificateChain
        let needsKMS: Bool
    }

    let kind: Kind
    private var hasOwnKeyFile = false
    let clock: ManualClock
    let kms: MemoryKMS
    var isKMSUp = true
    var isCAUp = true
    var rejectsReloads = false
    var isStopped = false
    /// Whether NGINX exits at the next reload, and starts at the one after.
    var crashesAtReload = false
    /// False if only kmsctl reaches the KMS.
    var workersReachKMS = true
    var challengeResponse = HTTPProbe.Response.unknown
    /// The names whose challenges fail.
    var failingNames: Set<String> = []
    /// The chain that NGINX serves in its first block.
    var loaded: CertificateChain? { blocks.first?.chain }
    private var blocks: [Block] = []
    /// The parsed files by their content, because parsing is the largest cost of a test.
    private var keyFiles: [Data?: KeyFileKind] = [:]
    private var chainFiles: [Data?: CertificateChain] = [:]
    private(set) var orders = 0
    private(set) var reloads = 0
    private(set) var usesKMS = true
    private let folder: ConfigurationFolder
    /// It takes the place of the root directory in a search for other programs.
    let system: ConfigurationFolder
    let ca: TestCA
    /// Called before and after each request to NGINX or the CA.
    private(set) var onCall: () -> Void = {}
    /// Called while the CA works on an order.
    var onOrder: () throws -> Void = {}
    private var whileWaiting: (Bool) -> Void = { _ in }
    /// Another program that serves the site, and whether kmsctl finds NGINX beside it.
    var program: SimulatedProgram?
    var hasNginx = true

    /// - Parameter other: a server whose KMS, CA, clock and stored chain it shares.
    /// - Parameter hasOwnKeyFile: as release 0.2.0 has adopted, with only the key's line.
    init(_ kind: Kind, isListed: Bool, beside other: SimulatedServer? = nil, hasOwnKeyFile: Bool = false) throws {
        self.kind = kind
        self.hasOwnKeyFile = hasOwnKeyFile
        clock = other?.clock ?? ManualClock()
        kms = try other?.kms ?? MemoryKMS()
        kms.hasPagedInventory = isListed
        kms.now = { [clock] in clock.time.seconds }
        folder = try ConfigurationFolder()
        system = try ConfigurationFolder()
        ca = try other?.ca ?? TestCA("CA")
        try PrivateFile.makeFolder(of: path("kms/."))
        let chain = try kms.stored ?? issue()
        let pem = String(decoding: try chain.pem(), as: UTF8.self)
        let reference = try #require(try kms.view(kms.key("www")).reference())
        try folder.write(pem, to: "www.crt")
        try folder.write(kms.versions[0].pem().text, to: "www.key")
        try folder.write(hasOwnKeyFile ? reference : reference + pem, to: keyFile)
        if kind == .adoptedWithRenewal { try folder.write(pem, to: "kms/www.crt") }
        if kind == .joined { kms.stored = chain } else { try writeList(adopting: chain) }
        try configure(usesKMS: true)
        blocks = [Block(names: chain.names, chain: chain, needsKMS: true)]
    }

    /// A server before its adoption. Its NGINX includes `sites/*`, and has no site yet.
    init(_ kms: MemoryKMS) throws {
        self.kms = kms
        kind = .adopted
        usesKMS = false
        clock = ManualClock()
        folder = try ConfigurationFolder()
        system = try ConfigurationFolder()
        ca = try TestCA("CA")
        let main = "load_module ngx_kms_pause_module.so; user root; pid \(path("pid"));"
        try folder.write(main + " events {} http { include sites/*; }", to: "nginx.conf")
    }

    func path(_ name: String) -> String { folder.path.realPath + "/" + name }

    private var keyFile: String { hasOwnKeyFile ? "kms/www.key" : "kms/www.pem" }

    /// Writes nginx.conf as a template would, from before or after the adoption.
    func configure(usesKMS: Bool) throws {
        self.usesKMS = usesKMS
        let key = usesKMS ? keyFile : "www.key"
        let certificate = usesKMS && !hasOwnKeyFile ? keyFile : "www.crt"
        let server =
            "listen 127.0.0.1:1 ssl; server_name www.example.com; ssl_certificate \(certificate); ssl_certificate_key \(key);"
        try folder.write("pid \(path("pid")); events {} http { server { \(server) } }", to: "nginx.conf")
    }

    private func writeList(adopting chain: CertificateChain) throws {
        let digest = Hex.encode(try Digest.hash(chain.publicKeyInfo, .sha256, in: TestContext.get()))
        let lines = ["ssl_certificate_key": "www.key", "ssl_certificate": hasOwnKeyFile ? nil : "www.crt"]
        let edits: [[String: Any]] = try lines.compactMapValues(\.self).map { directive, file in
            let content = try Array(Data(contentsOf: URL(filePath: path("www.crt"))))
            let original = Hex.encode(try Digest.hash(content, .sha256, in: TestContext.get()))
            return [
                "file": path("nginx.conf"), "directive": directive, "ordinal": 0, "target": keyFile.fileName,
                "original": file, "source": path(file), "certificateDigest": String(decoding: original, as: UTF8.self),
            ]
        }
        var site: [String: Any] = [
            "name": "www", "slot": "kms", "key": "www", "publicKey": String(decoding: digest, as: UTF8.self),
            "hosts": ["www.example.com"],
            "files": [keyFile.fileName], "edits": edits, "disabledFiles": [], "isPending": false,
        ]
        if kind == .adopted, !hasOwnKeyFile { site["certificate"] = chain.fingerprint }
        if kind == .adoptedWithRenewal {
            site["renewal"] = [
                "server": server, "email": "a@example.com", "legoOptions": [], "variables": [:],
                "stateDirectory": path("acme"),
            ]
        }
        try JSONSerialization.data(withJSONObject: [
            "format": hasOwnKeyFile ? 1 : 2, "sites": [site], "editedFiles": [],
        ]).write(
            to: URL(filePath: path("kms/sites.json")))
    }

    /// A certificate for the newest key.
    func issue() throws -> CertificateChain {
        clock.advance(seconds: 1)
        return try CertificateChain(#require(kms.versions.last).certificate(from: clock.time, by: ca), candidates: [])
    }

    func canSign(_ chain: CertificateChain) -> Bool {
        let names = ["www"] + kms.group.keys.map(\.name)
        return names.contains { (try? kms.version(ofKey: $0, for: chain))?.canSign == true }
    }

    /// Whether the KMS signs the handshakes for this name.
    func needsKMS(for name: String) -> Bool { block(for: name)?.needsKMS == true }

    var revocations: RenewalState { get throws { try RenewalState(directory: path("acme"), key: "www") } }

    /// The content of every file, by its relative path.
    var files: [String: Data] {
        let names = (FileManager.default.subpaths(atPath: folder.path) ?? []).filter { $0 != ".kmsctl.lock" }
        return Dictionary(
            uniqueKeysWithValues: names.compactMap { name in
                FileManager.default.contents(atPath: path(name)).map { (name, $0) }
            })
    }

    // MARK: Commands

    func nginx(configuration: String = "nginx.conf") throws -> LocalNginx {
        var nginx = LocalNginx(try NginxConfiguration(path: path(configuration)), program: nil)
        nginx.control = self
        nginx.searchRoot = system.path
        return nginx
    }

    /// The settings without a connection to the KMS.
    func machineSettings() throws -> MachineSettings {
        let context = try TestContext.get()
        var settings = MachineSettings(
            rules: CertificateRules(in: context, anchors: TrustAnchors([], in: context)) { self.clock.time })
        settings.acmeClient = { acme in
            self.whileWaiting = acme.whileWaiting
            return self
        }
        return settings
    }

    /// - Parameter reporting: takes the place of the KMS.
    func machine(_ reporting: ReportingKMS? = nil) throws -> Machine {
        var settings = try machineSettings()
        settings.session = { _ in reporting.map { kms in SharedSession { kms } } ?? self.session() }
        let access = program?.access ?? ProgramAccess()
        var machine = Machine(settings, instance: path("nginx.conf"), option: "", statePrefix: path("pid")) { machine in
            Programs(of: machine, access) { _ in nil }.entries()
        }
        if hasNginx {
            let cause = CommandFailure(.input, "a syntax error")
            let found =
                (try? nginx()).map(FoundNginx.readable)
                ?? .unreadable(path: path("nginx.conf"), pidFile: path("pid"), cause: cause)
            machine = Machine(with: found, settings, programs: access)
        }
        machine.searchRoot = system.path
        return machine
    }

    func session() -> SharedSession {
        SharedSession {
            guard self.isKMSUp else { throw CommandFailure(.unreachable, "the KMS is down") }
            return self.kms
        }
    }

    func syncAll(_ reporting: ReportingKMS? = nil) throws -> SiteSync {
        let machine = try machine(reporting)
        return try RenewingSync(machine, SiteSync.Options()) { try machine.syncedSites() }.run()
    }

    /// Returns nil if no server has the site.
    func sync() throws -> SiteSync.Outcome? { try syncAll().outcomes.first }

    /// What status and doctor report.
    func statuses() throws -> [SiteStatus] {
        let machine = try machine()
        return try Observer(machine).check(machine.syncedSites(), milliseconds: nil).statuses
    }

    func status() throws -> SiteStatus? { try statuses().first }

    /// Runs a sync, and keeps only what it had done at one of its calls.
    func sync(killedAtCall number: Int) throws { try run(killedAtCall: number) { _ = try sync() } }

    /// Runs a command, and keeps only the files and the NGINX that it had at one of its calls.
    ///
    /// - Returns: false if the command made fewer calls.
    @discardableResult
    func run(killedAtCall number: Int, _ command: () throws -> Void) throws -> Bool {
        var calls = 0
        var restoreProgram: (() throws -> Void)?
        var remains: (files: [String: Data], blocks: [Block])?
        onCall = {
            calls += 1
            guard calls == number else { return }
            remains = (self.files, self.blocks)
            restoreProgram = self.program?.snapshot()
        }
        try command()
        onCall = {}
        guard let remains else { return false }
        try restoreProgram?()
        blocks = remains.blocks
        for name in files.keys { try FileManager.default.removeItem(atPath: path(name)) }
        for (name, content) in remains.files {
            try PrivateFile.makeFolder(of: path(name))
            try content.write(to: URL(filePath: path(name)))
        }
        return true
    }
}

extension SimulatedServer: ServerControl {
    private func parse<Value>(_ file: String, _ known: inout [Data?: Value], _ read: (String) throws -> Value) throws
        -> Value
    {
        let content = FileManager.default.contents(atPath: file)
        let value = try known[content] ?? read(file)
        known[content] = value
        return value
    }

    private func source(of key: String, in configuration: NginxConfiguration) -> KeySource {
        KeySource(key, in: configuration) { try parse($0, &keyFiles) { try KeyFileKind(path: $0) } }
    }

    private func load() throws(Subprocess.Failure) -> [Block] {
        let failure = Subprocess.Failure(reason: "exited with status 1")
        guard let configuration = try? NginxConfiguration(path: path("nginx.conf")) else { throw failure }
        for key in configuration.keys {
            if case .unreadable = source(of: key, in: configuration) { throw failure }
        }
        var blocks: [Block] = []
        // NGINX reads a path with a variable only during a handshake.
        for site in configuration.sites where !site.keys[0].contains("$") {
            let found = try? parse(site.certificates[0], &chainFiles) { try CertificateChain(file: $0) }
            guard let chain = found else { throw failure }
            let key = source(of: site.keys[0], in: configuration)
            if let reference = key.reference, reference.publicKey != chain.publicKeyInfo { throw failure }
            blocks.append(Block(names: site.names, chain: chain, needsKMS: key.isInKMS != false))
        }
        return blocks
    }

    private func block(for name: String?) -> Block? { blocks.first { $0.names.contains(.dns(name ?? "")) } }

    var isRunning: Bool { !isStopped }

    func test() throws(Subprocess.Failure) -> Int {
        onCall()
        _ = try load()
        return 0
    }

    func reload(watchingWorkers: Bool, seconds: Int) throws(Subprocess.Failure) -> Reload {
        defer { onCall() }
        if !rejectsReloads {
            blocks = try load()
            reloads += 1
            isStopped = crashesAtReload
            crashesAtReload = false
        }
        return Reload(hasNewWorkers: !rejectsReloads, deadline: Deadline(milliseconds: 0))
    }

    func certificates(at probe: TLSProbe, like expected: Certificate) throws(TLSProbe.Failure) -> [Certificate] {
        onCall()
        guard !isStopped else { throw TLSProbe.Failure(reason: "Connection refused", isConnected: false) }
        guard let block = block(for: probe.serverName) ?? blocks.first,
            !block.needsKMS || (isKMSUp && workersReachKMS && canSign(block.chain))
        else { throw TLSProbe.Failure(reason: "internal error") }
        return block.chain.certificates
    }

    func response(to probe: HTTPProbe) -> HTTPProbe.Response { challengeResponse }
}

extension SimulatedServer: Issuer {
    var server: String { "https://ca.test/directory" }
    var settings: [String] { [] }

    func checkReady() {}

    func advice(on chain: CertificateChain?) -> RenewalAdvice {
        var advice = RenewalAdvice()
        advice.outage = isCAUp ? nil : "the CA is down"
        return advice
    }

    func order(_ request: CSR, for names: [AlternativeName], in directory: String) throws -> Validation {
        onCall()
        defer { onCall() }
        try onOrder()
        whileWaiting(true)
        guard isCAUp else { throw CommandFailure(.issuance, "the CA is down") }
        guard failingNames.isDisjoint(with: names.map(\.text)) else {
            throw CommandFailure(.issuance, "the challenge has failed")
        }
        orders += 1
        try PrivateFile.makeFolder(of: directory + "/certificates/.")
        var certificate = try issue(for: names).leaf
        if directory.hasSuffix("scratch") { certificate = try ca.reissue(certificate, for: request) }
        try Data(certificate.pem()).write(to: URL(filePath: directory + "/certificates/issued.crt"))
        return .complete
    }

    func revoke(_ chain: CertificateChain, reason: Int, in directory: String) throws {
        throw CommandFailure(.issuance, "this CA revokes nothing")
    }

    func revoke(_ chain: CertificateChain, signedBy sign: ([UInt8], SigningAlgorithm) throws -> [UInt8]) throws {
        throw CommandFailure(.issuance, "this CA revokes nothing")
    }

    /// A certificate for the newest key that is named after the first name.
    private func issue(for names: [AlternativeName]) throws -> CertificateChain {
        let keyName = HostName.keyName(for: names.first?.text ?? "")
        guard let key = kms.group.keys.last(where: { $0.name == keyName }) else {
            #expect(names == [.dns("www.example.com")])
            return try issue()
        }
        clock.advance(seconds: 1)
        let certificate = try key.privateKey.certificate(from: clock.time, names: names.map(\.text), by: ca)
        return try CertificateChain(certificate, candidates: [])
    }
}
