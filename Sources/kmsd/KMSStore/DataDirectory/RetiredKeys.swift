// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import Glibc
internal import KMSSupport

/// The earlier master keys, which older backups need. Each is a file `….old-TAG`, encrypted under a later key.
package struct RetiredKeys: Sendable {
    static var prefix: String { "kmsd-old-master-key$" }

    private let directory: DataDirectory

    package init(of directory: DataDirectory) { self.directory = directory }

    private var ownFolders: [String] { [directory.path, KeyFolder(of: directory).path] }

    private static func files(in folder: String) -> [String] {
        ((try? GivenFile.names(inFolder: folder)) ?? []).filter { $0.contains(".old-") && !$0.contains(".unfinished-") }
            .sorted().map { "\(folder)/\($0)" }
    }

    /// Writes a key to `file`, after a copy that travels with the data directory.
    package func store(_ old: MasterKey, under new: MasterKey, as file: String) throws {
        let text = try Self.text(of: old, under: new)
        try? directory.writeAtomically(text, to: "\(directory.path)/\(Self.copyName(of: file))", overwrites: false)
        try directory.writeAtomically(text, to: file, overwrites: true)
    }

    private static func text(of old: MasterKey, under new: MasterKey) throws -> Secret {
        let box = try CryptoEngine(masterKey: new, in: ProcessContext.get()).seal(old.text, as: .retiredMasterKey)
        return Secret(prefix + Data(box).base64EncodedString() + "\n")
    }

    private static func copyName(of file: String) -> String {
        "master.key.old-" + (file.split(separator: ".old-").last ?? "")
    }

    /// Gives a folder of backups the earlier keys, so that they travel with them.
    ///
    /// - Returns: those keys.
    package func update(_ folder: String, under current: MasterKey) throws -> [MasterKey] {
        let earlier = try predecessors(of: current, in: [folder])
        for file in ownFolders.flatMap(Self.files) {
            let copy = "\(folder)/\(Self.copyName(of: file))"
            guard !Path.isTaken(copy), let old = try Self.key(in: file, under: [current] + earlier) else { continue }
            try DataDirectory(folder).writeAtomically(Self.text(of: old, under: current), to: copy, overwrites: false)
        }
        try reseal(in: [folder], from: earlier, under: current)
        return earlier
    }

    /// A leaked key must not lead to the keys before it.
    private func reseal(in folders: [String], from earlier: [MasterKey], under current: MasterKey) throws {
        for file in folders.flatMap(Self.files) where Path.link(at: file) == nil {
            guard let old = try Self.key(in: file, under: earlier), !old.text.equals(current.text) else { continue }
            try DataDirectory(Path.parent(of: file)).writeAtomically(
                Self.text(of: old, under: current), to: file, overwrites: true)
        }
    }

    /// Encrypts what a rotation has left in the clear or under an earlier key, in kmsd's own folders.
    package func encryptLeftovers(under current: MasterKey, tell: (String) -> Void) {
        for file in ownFolders.flatMap(Self.files) where Path.link(at: file) == nil {
            do {
                // A key that is encrypted under itself would be lost.
                guard case .plain(let old, _)? = try? MasterKeyFile.read(file), !old.text.equals(current.text) else {
                    continue
                }
                try store(old, under: current, as: file)
                tell("encrypted \(file) under the current master key, which now restores older backups too")
            } catch {
                tell("an old master key stays in the clear: \(error)")
            }
        }
        do {
            try reseal(in: ownFolders, from: predecessors(of: current, in: []), under: current)
        } catch {
            tell("an old master key stays under another old one: \(error)")
        }
    }

    /// The operator's earlier copies beside a key file, to which `rotate-master-key --copy-to` has given dated names.
    package static func savedCopies(beside file: String) -> [MasterKey] {
        files(in: Path.parent(of: file)).compactMap { copy in
            guard case .plain(let key, _)? = try? MasterKeyFile.read(copy) else { return nil }
            return key
        }
    }

    /// The keys that a key leads to.
    ///
    /// - Parameter folders: searched beside the data directory and the key folder.
    package func predecessors(of key: MasterKey, in folders: [String]) throws -> [MasterKey] {
        var files = Set((ownFolders + folders).flatMap(Self.files))
        var found: [MasterKey] = []
        var untried = [key]
        while let next = untried.popLast() {
            for file in files {
                guard let old = try Self.key(in: file, under: [next]) else { continue }
                files.remove(file)
                guard !found.contains(where: { $0.text.equals(old.text) }) else { continue }
                found.append(old)
                untried.append(old)
            }
        }
        return found
    }

    private static func key(in file: String, under keys: [MasterKey]) throws -> MasterKey? {
        guard let box = box(in: file) else { return nil }
        for key in keys {
            let engine = try CryptoEngine(masterKey: key, in: ProcessContext.get())
            guard let text = try? engine.open(Array(box), as: .retiredMasterKey) else { continue }
            return text.withBytes { MasterKey(text: $0) }
        }
        return nil
    }

    private static func box(in file: String) -> Data? {
        guard var given = try? GivenFile(path: file, limit: 4_096),
            let text = try? SecretText.word(Secret(copying: &given.bytes))
        else { return nil }
        return text.withBytes {
            $0.starts(with: prefix.utf8) ? Data(base64Encoded: Data($0.dropFirst(prefix.utf8.count))) : nil
        }
    }
}
