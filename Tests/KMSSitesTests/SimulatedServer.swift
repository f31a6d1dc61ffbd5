// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx
import KMSSites
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// A web server with one site. Its files are real, and its NGINX, KMS, CA and clock are fakes.
final class SimulatedServer {
    enum Kind: CaseIterable { case adoptedWithRenewal, adopted, deployed, joined }

    let kind: Kind
    let clock: ManualClock
    let kms: MemoryKMS
    var isKMSUp = true
    var isCAUp = true
    var rejectsReloads = false
    /// The chain that NGINX serves.
    private(set) var loaded: CertificateChain?
    private(set) var orders = 0
    private(set) var reloads = 0
    private(set) var usesKMS = true
    private let folder: ConfigurationFolder
    let ca: TestCA
    /// Called before and after each request to NGINX or the CA.
    private var onCall: () -> Void = {}

    /// - Parameter other: a server whose KMS, CA, clock and stored chain it shares.
    init(_ kind: Kind, isListed: Bool, beside other: SimulatedServer? = nil) throws {
        self.kind = kind
        clock = other?.clock ?? ManualClock()
        kms = try other?.kms ?? MemoryKMS()
        kms.hasPagedInventory = isListed
        folder = try ConfigurationFolder()
        ca = try other?.ca ?? TestCA("CA")
        try PrivateFile.makeFolder(of: path("kms/."))
        let chain = try kms.stored ?? issue()
        let pem = String(decoding: try chain.pem(), as: UTF8.self)
        let reference = try #require(try kms.view(kms.key("www")).reference())
        try folder.write(pem, to: "www.crt")
        try folder.write(kms.versions[0].pem().text, to: "www.key")
        try folder.write(kind == .adopted ? reference : reference + pem, to: keyFile)
        if kind == .adoptedWithRenewal { try folder.write(pem, to: "kms/www.crt") }
        if [.deployed, .joined].contains(kind) { kms.stored = chain } else { try writeList(adopting: chain) }
        try configure(usesKMS: true)
        loaded = chain
    }

    func path(_ name: String) -> String { folder.path.realPath + "/" + name }

    private var keyFile: String { kind == .deployed ? "kms-www.pem" : kind == .adopted ? "kms/www.key" : "kms/www.pem" }

    /// Writes nginx.conf as a template would, from before or after the adoption.
    func configure(usesKMS: Bool) throws {
        self.usesKMS = usesKMS
        let key = usesKMS ? keyFile : "www.key"
        let certificate = usesKMS && kind != .adopted ? keyFile : "www.crt"
        let server =
            "listen 127.0.0.1:1 ssl; server_name www.example.com; ssl_certificate \(certificate); ssl_certificate_key \(key);"
        try folder.write("pid \(path("pid")); events {} http { server { \(server) } }", to: "nginx.conf")
    }

    private func writeList(adopting chain: CertificateChain) throws {
        let digest = Hex.encode(try Digest.hash(chain.publicKeyInfo, .sha256, in: TestContext.get()))
        let lines = ["ssl_certificate_key": "www.key", "ssl_certificate": kind == .adopted ? nil : "www.crt"]
        let edits: [[String: Any]] = lines.compactMapValues(\.self).map { directive, file in
            [
                "file": path("nginx.conf"), "directive": directive, "ordinal": 0, "target": keyFile.fileName,
                "original": file, "source": path(file),
            ]
        }
        var site: [String: Any] = [
            "name": "www", "slot": "kms", "key": "www", "publicKey": String(decoding: digest, as: UTF8.self),
            "hosts": ["www.example.com"],
            "files": [keyFile.fileName], "edits": edits, "disabledFiles": [], "isPending": false,
        ]
        if kind == .adoptedWithRenewal {
            site["renewal"] = [
                "server": server, "email": "a@example.com", "legoOptions": [], "variables": [:],
                "stateDirectory": path("acme"),
            ]
        }
        try JSONSerialization.data(withJSONObject: ["format": 1, "sites": [site], "editedFiles": []]).write(
            to: URL(filePath: path("kms/sites.json")))
    }

    /// A certificate for the newest key.
    func issue() throws -> CertificateChain {
        clock.advance(seconds: 1)
        return try CertificateChain(#require(kms.versions.last).certificate(from: clock.time, by: ca), candidates: [])
    }

    func canSign(_ chain: CertificateChain) -> Bool { (try? kms.version(ofKey: "www", for: chain))?.canSign == true }

    var revocations: RenewalState { get throws { try RenewalState(directory: path("acme"), key: "www") } }

    /// The content of every file, by its relative path.
    var files: [String: Data] {
        let names = FileManager.default.subpaths(atPath: folder.path) ?? []
        return Dictionary(
            uniqueKeysWithValues: names.compactMap { name in
                FileManager.default.contents(atPath: path(name)).map { (name, $0) }
            })
    }

    // MARK: Commands

    private func observer() throws -> Observer {
        let context = try TestContext.get()
        var nginx = LocalNginx(try NginxConfiguration(path: path("nginx.conf")), program: nil)
        nginx.control = self
        var host = SiteHost(
            nginx, rules: CertificateRules(in: context, anchors: TrustAnchors([], in: context)) { self.clock.time })
        host.acmeClient = { _ in self }
        host.session = { _ in
            SharedSession {
                guard self.isKMSUp else { throw CommandFailure(.unreachable, "the KMS is down") }
                return self.kms
            }
        }
        return try Observer(host)
    }

    /// Returns nil if the inventory lacks the site.
    func sync() throws -> SiteSync.Outcome? {
        let observer = try observer()
        return try SiteSync(observer, options: SiteSync.Options()).run(observer.inventory.syncedSites()).first
    }

    /// What status and doctor report.
    func status() throws -> SiteStatus? {
        let observer = try observer()
        return observer.survey(try observer.inventory.syncedSites(), milliseconds: nil).statuses.first
    }

    /// Runs a sync, and keeps only what it had done at one of its calls.
    func sync(killedAtCall number: Int) throws {
        var calls = 0
        var remains: (files: [String: Data], loaded: CertificateChain?)?
        onCall = {
            calls += 1
            if calls == number { remains = (self.files, self.loaded) }
        }
        _ = try sync()
        onCall = {}
        guard let remains else { return }
        loaded = remains.loaded
        for name in files.keys { try FileManager.default.removeItem(atPath: path(name)) }
        for (name, content) in remains.files {
            try PrivateFile.makeFolder(of: path(name))
            try content.write(to: URL(filePath: path(name)))
        }
    }
}

extension SimulatedServer: ServerControl {
    private func load() throws(Subprocess.Failure) -> CertificateChain {
        guard let configuration = try? NginxConfiguration(path: path("nginx.conf")),
            let block = configuration.sites.first,
            let chain = try? CertificateChain(file: block.certificates[0]),
            case let key = KeySource(block.keys[0], in: configuration),
            key.isInKMS == false || key.reference?.publicKey == chain.publicKeyInfo
        else { throw Subprocess.Failure(reason: "exited with status 1") }
        return chain
    }

    func isRunning(_ nginx: NginxConfiguration) -> Bool { true }

    func test() throws(Subprocess.Failure) -> Int {
        onCall()
        _ = try load()
        return 0
    }

    func reload(_ nginx: NginxConfiguration?, seconds: Int) throws(Subprocess.Failure) -> Reload {
        defer { onCall() }
        if !rejectsReloads {
            loaded = try load()
            reloads += 1
        }
        return Reload(hasNewWorkers: !rejectsReloads, deadline: Deadline(milliseconds: 0))
    }

    func certificates(at probe: TLSProbe, like expected: Certificate) throws(TLSProbe.Failure) -> [Certificate] {
        onCall()
        guard let loaded, isKMSUp, canSign(loaded) else { throw TLSProbe.Failure(reason: "internal error") }
        return loaded.certificates
    }
}

extension SimulatedServer: ACMEClient {
    var server: String { "https://ca.test/directory" }
    var settings: [String] { [] }

    func checkReady() {}

    func advice(on chain: CertificateChain?) -> RenewalAdvice {
        var advice = RenewalAdvice()
        advice.outage = isCAUp ? nil : "the CA is down"
        return advice
    }

    func order(_ request: String, for names: [AlternativeName], in directory: String) throws -> Validation {
        onCall()
        defer { onCall() }
        guard isCAUp else { throw CommandFailure(.issuance, "the CA is down") }
        #expect(names == [.dns("www.example.com")])
        orders += 1
        try PrivateFile.makeFolder(of: directory + "/certificates/.")
        try Data(issue().pem()).write(to: URL(filePath: directory + "/certificates/issued.crt"))
        return .complete
    }
}
