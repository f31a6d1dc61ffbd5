import FoundationEssentials
import GRDB
import KMSMaintenance
import KMSStore
import KMSSupport
import OpenSSLCrypto

/// The data directory of a test: a copy of one that `kmsd init` has made.
///
/// scrypt at its real cost would take most of the tests' time. A stored hash names its own cost, so the tests store a
/// cheap one, and kmsd has no switch for it.
enum TestDirectory {
    /// The hash of `TestKMS.password` at the lowest cost that kmsd reads.
    static func cheapHash() throws -> String {
        let salt = [UInt8](repeating: 7, count: 16)
        let hash = try KeyDerivation.scrypt(
            Secret(TestKMS.password), salt: salt, cost: .init(logN: 10, r: 1, p: 1), in: try ProcessContext.get())
        let encoded = hash.withBytes { Data($0).base64EncodedString() }
        return "$scrypt$ln=10,r=1,p=1$\(Data(salt).base64EncodedString())$\(encoded)"
    }

    private static func newPath() -> String { FileManager.default.temporaryDirectory.path + "/kmsd-test-" + newID() }

    /// The files of an initialised directory, by name, and its master key.
    private static let template = Result { () throws -> (files: [String: Data], key: Data) in
        let path = newPath()
        defer { DataDirectory(path).remove() }
        var initialization = Initialization(directory: DataDirectory(path))
        initialization.adminPassword = Secret(TestKMS.password)
        _ = try initialization.run()
        let database = try DataStore.open(DataDirectory(path), masterKey: MasterKeySource()).pool
        try database.write { try $0.execute(sql: "UPDATE user SET password_hash = ?", arguments: [try cheapHash()]) }
        try database.close()
        let files = DataDirectory(path).files
        return (
            Dictionary(uniqueKeysWithValues: files.names.map { ($0, files[$0].content ?? Data()) }),
            DataDirectory(path).keyFile.content ?? Data()
        )
    }

    /// The caller removes it.
    static func make() throws -> DataDirectory {
        let path = newPath()
        let files = FileManager.default
        try files.createDirectory(
            atPath: path, withIntermediateDirectories: false, attributes: [.posixPermissions: 0o700])
        for (name, content) in try template.get().files {
            try content.write(to: URL(filePath: "\(path)/\(name)"))
            try files.setAttributes([.posixPermissions: 0o600], ofItemAtPath: "\(path)/\(name)")
        }
        let directory = DataDirectory(path)
        _ = try KeyFolder(of: directory).store(Secret(try template.get().key))
        return directory
    }
}
