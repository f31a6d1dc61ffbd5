// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import GRDB
import KMSMaintenance
import KMSModel
import KMSServer
import KMSStore
import KMSSupport
import OpenSSLCrypto
import Testing

@Suite("The data directory")
struct DataDirectoryTests {
    @Test("init creates private files, a costly password hash and retention limits, and never overwrites")
    func initialization() throws {
        let folder = try TestFile.temporaryFolder()
        defer { folder.remove() }
        var initialization = Initialization(directory: DataDirectory(folder["data"].path))
        let files = initialization.directory.files
        #expect(try initialization.run().generatedPassword?.count == 24)
        #expect(files.mode == 0o700 && files.names.filter { files[$0].mode != 0o600 } == ["ca.pem"])
        #expect(try files["kmsd.sqlite"].holds("$scrypt$ln=15,r=8,p=1$".utf8))
        let empty = try folder["kmsd.conf"].write([]).path
        let limits = try Settings.load(flags: ["data": (files.path, "--data")], file: empty, environment: [:]).retention
        #expect([limits.databaseMegabytes, limits.archiveMegabytes, limits.managementDays] == [1_000, 5_000, 3_653])

        let before = files.names.map { files[$0].content }
        expectFailure(.cannotCreate, "is not empty") { try initialization.run() }
        initialization.directory = DataDirectory(folder["second"].path)
        initialization.masterKeyFile = folder["data-key/master.key"].path
        expectFailure(.cannotCreate, "master.key") { try initialization.run() }
        initialization.adminPassword = Secret("seven..")
        expectFailure(.usage, "shorter than 8") { try initialization.run() }
        #expect(files.names.map { files[$0].content } == before && folder.names == ["data", "data-key", "kmsd.conf"])
    }

    @Test("data that others can read, that is unfinished, or that another kmsd uses is refused")
    func opening() throws {
        let directory = try TestDirectory.make()
        let files = directory.files
        defer { directory.remove() }
        func open() throws {
            try directory.checkModes()
            _ = try DataStore.masterKey(of: directory, from: MasterKeySource())
        }
        for file in [files, files["kmsd.sqlite"], directory.keyFile] {
            let mode = try #require(file.mode)
            for bit: UInt32 in [0o020, 0o004] {
                file.setMode(mode | bit)
                expectFailure(.permission, "\(file.path) is accessible to other users", open)
            }
            file.setMode(mode)
        }
        try files["restore.unfinished"].write([])
        expectFailure(.data, "restore did not finish", open)
        files["restore.unfinished"].remove()
        try open()
        let lock = try directory.lock()
        defer { lock.release() }
        expectFailure(.unavailable, "already running") { _ = try directory.lock() }
        expectFailure(.unavailable, "already running") { try TLSKeyRotation.run(in: directory, masterKey: .init()) }
        expectFailure(.unavailable, "already running") {
            try MasterKeyRotation(directory, from: .init()) { _ in .file }
        }
    }

    @Test(
        "a database with a shortened audit log, or from a newer kmsd, is not opened",
        arguments: [
            ("UPDATE audit_head SET count = 0", StartError.Cause.data, "modified outside kmsd"),
            ("INSERT INTO grdb_migrations VALUES ('999: future')", .configuration, "newer"),
        ])
    func changed(sql: String, cause: StartError.Cause, words: String) throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        try DatabaseQueue(path: directory.databaseFile).write { try $0.execute(sql: sql) }
        expectFailure(cause, words) { try DataStore.open(directory, masterKey: MasterKeySource()) }
    }

    @Test("a copy whose database is older than its journal is refused, and fails verification")
    func incompleteCopy() async throws {
        try await TestKMS.run { kms in
            let copy = try TestDirectory.make()
            defer { copy.remove() }
            _ = try await kms.app("web")
            #expect(await kms.core.audit.settleAndEmpty())
            for name in ["audit.journal-0", "audit.journal-1"] {
                try copy.files[name].write(#require(kms.directory.files[name].content))
            }
            expectFailure(.data, "Put kmsd.sqlite-wal next to") { try DataStore.open(copy, masterKey: .init()) }
            #expect(try Verification.run(copy, masterKey: .init()) { _ in }.findings > 0)
        }
    }

    @Test("rotate-tls-key replaces the server's key, and prints its pin")
    func tlsKey() async throws {
        try await TestKMS.run { kms in
            func pin() async throws -> String {
                let row = try #require(await kms.core.pool.read { try TLSIdentityStore.find(.server, in: $0) })
                let key = try ServerIdentity(opening: row, .server, by: kms.core.engine).key
                return base64(try kms.core.engine.digest(Data(key.subjectPublicKeyInfo()), .sha256))
            }
            let old = try await pin()
            let new = try TLSKeyRotation.run(in: kms.directory, masterKey: MasterKeySource())
            #expect(try await pin() == new && new != old)
        }
    }

    @Test("init refuses names and passwords that nobody could use, and creates nothing")
    func invalidInitialization() throws {
        let folder = try TestFile.temporaryFolder()
        defer { folder.remove() }
        let cases: [(String, (inout Initialization) -> Void)] = [
            ("not an email", { $0.adminEmail = "admin" }), ("not an email", { $0.adminEmail = "a:b@c" }),
            ("control character", { $0.adminEmail = "a\u{1B}@c" }), ("--account", { $0.account = "" }),
            ("--host", { $0.hosts = ["two words"] }),
            ("not UTF-8", { $0.adminPassword = Secret([UInt8](repeating: 0xFF, count: 8)) }),
            ("longer than 1024", { $0.adminPassword = Secret([UInt8](repeating: 65, count: 1_025)) }),
        ]
        for (words, change) in cases {
            var initialization = Initialization(directory: DataDirectory(folder["data"].path))
            change(&initialization)
            expectFailure(.usage, words) { try initialization.run() }
        }
        #expect(folder.names.isEmpty)
    }

    @Test("change-passphrase refuses a master key that has no passphrase")
    func noPassphrase() throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        expectFailure(.usage, "has no passphrase") { try MasterKeyRotation.rewrap(directory, from: .init()) { .file } }
    }
}
