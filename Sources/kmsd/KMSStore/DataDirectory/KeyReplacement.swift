internal import FoundationEssentials
package import GRDB
internal import Glibc
internal import KMSModel
package import KMSSupport

/// The database's record of the latest attempt to replace the master key file.
///
/// It is stored before any file is written, and it is the only proof that a key file is kmsd's own leftover. All methods
/// take the key file as the operator named it, and work on the target of a symbolic link.
package struct KeyReplacement: Codable, Sendable {
    /// The date and random digits. They end the names of the files of this attempt.
    package let tag: String
    private let oldKeyID: String
    /// A copy of the database has this record too, but cannot tell whether the original uses the new key.
    private let database: FileIdentity?

    package init(of oldKey: MasterKey, in directory: DataDirectory) throws {
        tag = "\(Timestamp.now.rfc3339.prefix(10))-\(newID().suffix(12))"
        oldKeyID = try oldKey.id(in: try ProcessContext.get())
        database = FileIdentity(of: directory.databaseFile)
    }

    static func latest(in db: Database) throws -> KeyReplacement? {
        guard let value = try SettingStore.value(.keyReplacement, in: db),
            let replacement = try? JSONDecoder().decode(KeyReplacement.self, from: Data(value)),
            replacement.tag.allSatisfy({ $0.isHexDigit || $0 == "-" })
        else { return nil }
        return replacement
    }

    /// Where the new key is until it replaces `file`.
    func newFile(for file: String) -> String { "\(Path.target(of: file)).new-\(tag)" }

    /// Where the old key is kept.
    package func oldFile(for file: String) -> String { "\(Path.target(of: file)).old-\(tag)" }

    /// Stores this record, then writes the new key to disk.
    ///
    /// - Parameter text: nil if the new key has no file.
    package func begin(_ text: Secret?, for file: String, in directory: DataDirectory, _ pool: DatabasePool) throws {
        try pool.write { db in try SettingStore.set(.keyReplacement, Array(try JSONEncoder().encode(self)), in: db) }
        guard let text else { return }
        try directory.write(text, to: newFile(for: file), mode: 0o600, replacing: Path.target(of: file))
        try FileCheck.sync(Path.parent(of: newFile(for: file)))
    }

    /// Moves the new key to `file`, which must be missing or hold the old key.
    ///
    /// - Parameter keepingOld: false if only the passphrase changes; the old passphrase must stop working.
    package func install(at file: String, keepingOld: Bool) throws {
        let (target, new, old) = (Path.target(of: file), newFile(for: file), oldFile(for: file))
        if let present = try MasterKeyFile.read(target) {
            guard present.id == oldKeyID else {
                throw StartError("\(target) now holds another key, so the new master key stays in \(new)", .data)
            }
            // A hard link keeps the file in place until the new key replaces it. Some file systems have none.
            if keepingOld, link(target, old) != 0, FileIdentity(of: old) != FileIdentity(of: target) {
                try retire(file)
            }
        }
        guard rename(new, target) == 0 else { throw StartError(cannot: "rename \(new) to \(target)", errno) }
        try FileCheck.sync(Path.parent(of: target))
    }

    /// Renames `file` to the name of the old key.
    package func retire(_ file: String) throws(StartError) {
        let (target, old) = (Path.target(of: file), oldFile(for: file))
        let failure = "rename \(target) to \(old)"
        guard !Path.isTaken(old) else { throw StartError(cannot: failure, EEXIST) }
        guard rename(target, old) == 0 else { throw StartError(cannot: failure, errno) }
        try FileCheck.sync(Path.parent(of: target))
    }

    /// Removes the new key if this attempt ended before the database was encrypted with it.
    func discardUnused(for file: String, in directory: DataDirectory, currentKey: MasterKey) throws {
        guard try currentKey.id(in: try ProcessContext.get()) == oldKeyID,
            database == FileIdentity(of: directory.databaseFile), Path.isTaken(newFile(for: file))
        else { return }
        unlink(newFile(for: file))
    }
}
