// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSServing
import KMSSites
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// Sets up sites on a simulated server, and runs the commands of `kmsctl nginx` that change them.
///
/// The site "a" has the server name a.test, the files `sites/a`, `a.key` and `a.crt`, and the key name "a-test".
final class SimulatedOperator {
    /// A change of the setup, and a part of the text that it causes.
    struct Case: Sendable, CustomTestStringConvertible {
        let text: String
        let change: @Sendable (SimulatedOperator) throws -> Void

        init(_ text: String, _ change: @escaping @Sendable (SimulatedOperator) throws -> Void) {
            self.text = text
            self.change = change
        }

        var testDescription: String { text }
    }

    let web: SimulatedServer
    let group = MemoryKMS.Group()
    /// The credential that can import. That of NGINX is `web.kms`.
    let importing: MemoryKMS
    var options = AdoptionOptions()
    var hasServerFile = true
    /// Without it, the credential of NGINX has to import.
    var hasImportCredential = true
    /// The key on the disk of each site.
    private(set) var keys: [String: PrivateKey] = [:]

    /// No program seems to renew such a certificate, and it is also valid by the system's clock.
    static let longLifetime = 80 * 365 * day

    /// It is parsed only once, because that is slow.
    private static let connection = Result { try ConnectionOptions.parse([]) }

    init(sites: [String] = ["a"], isListed: Bool = true) throws {
        web = try SimulatedServer(MemoryKMS(group))
        importing = MemoryKMS(group)
        importing.hasPagedInventory = isListed
        web.kms.hasPagedInventory = isListed
        web.kms.isDenied = { operation, _ in [.create, .store, .endImports].contains(operation) }
        options.checksSELinux = false
        options.usesTimer = false
        options.stateDirectory = web.path("acme")
        for site in sites { try addSite(site) }
    }

    // MARK: Files

    /// A name with a leading slash is outside NGINX's directory, as in /etc.
    func path(_ name: String) -> String { name.hasPrefix("/") ? web.system.path.realPath + name : web.path(name) }

    func write(_ text: String, to name: String) throws {
        try PrivateFile.makeFolder(of: path(name))
        try Data(text.utf8).write(to: URL(filePath: path(name)))
    }

    func read(_ name: String) throws -> String { try String(contentsOfFile: path(name), encoding: .utf8) }
    func exists(_ name: String) -> Bool { Path.isTaken(path(name)) }
    func remove(_ name: String) throws { try FileManager.default.removeItem(atPath: path(name)) }

    func link(_ name: String, to target: String) throws {
        try PrivateFile.makeFolder(of: path(name))
        try FileManager.default.createSymbolicLink(atPath: path(name), withDestinationPath: path(target))
    }

    func replace(_ old: String, by new: String, in name: String) throws {
        let text = try read(name)
        try #require(text.contains(old))
        try write(text.replacing(old, with: new), to: name)
    }

    /// The files of NGINX and kmsctl, without the records of sync and renewal.
    var files: [String: Data] { web.files.filter { !$0.key.hasPrefix("pid") && !$0.key.hasPrefix("acme/") } }

    // MARK: Sites

    static func newKey() throws -> PrivateKey { try PrivateKey.generateEC(.nistP256, in: TestContext.get()) }

    /// Each certificate is newer than the one before.
    func issue(_ names: [String], for key: PrivateKey, lifetime: Int64 = longLifetime) throws -> CertificateChain {
        web.clock.advance(seconds: 1)
        let certificate = try key.certificate(from: web.clock.time, names: names, lifetime: lifetime, by: web.ca)
        return try CertificateChain(certificate, candidates: [])
    }

    func write(_ chain: CertificateChain, to name: String) throws {
        try write(String(decoding: chain.pem(), as: UTF8.self), to: name)
    }

    func key(_ site: String = "a") throws -> PrivateKey { try #require(keys[site]) }

    /// Writes or replaces the files of a site, and reloads NGINX.
    func addSite(
        _ site: String, key given: PrivateKey? = nil, keyFile: String? = nil, names: [String]? = nil,
        lifetime: Int64 = longLifetime
    ) throws {
        let key = try given ?? Self.newKey()
        keys[site] = key
        try write(key.pem().text, to: keyFile ?? site + ".key")
        try write(issue(names ?? [site + ".test"], for: key, lifetime: lifetime), to: site + ".crt")
        try writeBlock(site, certificate: site + ".crt", key: keyFile.map { "\"\(path($0))\"" } ?? site + ".key")
        try reload()
    }

    func writeBlock(_ site: String, certificate: String, key: String) throws {
        let lines = "ssl_certificate \(certificate); ssl_certificate_key \(key);"
        try write("server { listen 127.0.0.1:1 ssl; server_name \(site).test; \(lines) }", to: "sites/" + site)
    }

    func addLine(_ line: String, to site: String = "a") throws {
        try replace(" }", by: " \(line) }", in: "sites/" + site)
    }

    func reload() throws { _ = try web.reload(watchingWorkers: false, seconds: 0) }

    // MARK: The KMS

    var keyNames: [String] { group.keys.map(\.name) }

    /// Adds a new key, or the given one, as the administrator would.
    func addKey(_ name: String, _ key: PrivateKey? = nil, _ change: (inout MemoryKMS.Key) -> Void = { _ in }) throws {
        var key = MemoryKMS.Key(name, try key ?? Self.newKey())
        change(&key)
        group.keys.append(key)
    }

    /// Stores a certificate for the key's newest version.
    func storeChain(
        ofKey name: String = "a-test", names: [String] = ["a.test"], renewal: SiteRecord.Renewal = .manual
    ) throws {
        var chain = try issue(names, for: #require(group.keys.last { $0.name == name }).privateKey)
        chain.notes.site = SiteRecord(renewal)
        group.chains[name] = chain
    }

    /// Gives the adopted site "a" a new key and its certificate.
    func rotate() throws {
        try addKey("a-test")
        try storeChain()
        try #require(try web.sync()?.completed == .deploy)
    }

    func addRenewer(usesDNS: Bool = false) throws {
        group.renewer = RenewerRecord(
            host: "kms1", thumbprint: String(repeating: "A", count: 43), acmeServer: web.server, usesDNS: usesDNS,
            httpPort: 80, importedKeys: ImportedKeyPolicy(.automatic))
        try write("server { listen 80; }", to: "sites/http")
        options.acmeServer = web.server
    }

    /// Asks for this server's own renewal.
    func useSelfRenewal() {
        options.email = "admin@example.com"
        options.acmeServer = web.server
    }

    // MARK: Commands

    private func serverFile() throws -> ServerFile {
        let key = Data("00000000-0000-4000-8000-000000000000:secret".utf8).base64EncodedString()
        let lines = ["server = 'web1'", "endpoints = ['https://kms.test']", "api_key = '\(key)'"]
        let text = (lines + ["setup_api_key = '\(key)'"]).joined(separator: "\n")
        let folder = try ConfigurationFolder()
        return try withExtendedLifetime(folder) { try ServerFile(path: folder.write(text)) }
    }

    func adoption(configuration: String = "nginx.conf") throws -> Adoption {
        var slot = Configuration.Slot()
        slot.label = "kms"
        slot.endpoints = ["https://kms.test"]
        let signing = web.session()
        let importer = SharedSession { [importing] in importing }
        let access = try ServerAccess(
            slot: slot, file: hasServerFile ? serverFile() : nil, signing: signing,
            importing: hasImportCredential ? importer : signing, Self.connection.get())
        return try Adoption(web.nginx(configuration: configuration), web.machineSettings(), access, options: options)
    }

    func release(_ purpose: SiteRelease.Purpose = .undo, sites: [String] = []) throws -> SiteRelease {
        try SiteRelease(web.nginx(), sites: sites, for: purpose)
    }

    /// The report, with paths that start at NGINX's directory or at the simulated root.
    func text(of change: any SiteChange) -> String { shortened(change.report.text) }

    private func shortened(_ text: String) -> String {
        text.replacing(web.path(""), with: "").replacing(web.system.path.realPath, with: "")
    }

    /// Applies the change, and returns the report.
    @discardableResult
    func run(_ change: any SiteChange) throws -> String {
        try change.apply()
        if let failure = change.failure { throw failure }
        return text(of: change)
    }

    @discardableResult
    func adopt() throws -> String { try run(adoption()) }

    @discardableResult
    func undo(sites: [String] = []) throws -> String { try run(release(sites: sites)) }

    // MARK: Expectations

    func expect(_ text: String, has part: String, at place: SourceLocation = #_sourceLocation) {
        #expect(text.contains(part), "\(text)", sourceLocation: place)
    }

    /// Expects an error with this text, and the same files as before. Only with `imports` can the KMS have new keys.
    @discardableResult
    func expectRefusal(
        _ part: String, imports: Bool = false, at place: SourceLocation = #_sourceLocation, _ command: () throws -> Any
    ) -> String {
        let before = files
        let names = keyNames
        let failure = #expect(throws: CommandFailure.self, sourceLocation: place) { _ = try command() }
        let text = shortened([failure?.message, failure?.remedy].compactMap(\.self).joined(separator: ". "))
        expect(text, has: part, at: place)
        let after = files
        let changed = Set(before.keys).union(after.keys).filter { before[$0] != after[$0] }
        #expect(changed.isEmpty, sourceLocation: place)
        #expect(imports || keyNames == names, sourceLocation: place)
        return text
    }
}
