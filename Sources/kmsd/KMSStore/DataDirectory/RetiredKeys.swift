// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import Glibc
internal import KMSSupport

/// The earlier master keys, which older backups need. Each is a file `….old-TAG`, encrypted under a later key.
package struct RetiredKeys {
    static var prefix: String { "kmsd-old-master-key$" }

    private let directory: DataDirectory

    package init(of directory: DataDirectory) { self.directory = directory }

    private var ownFolders: [String] { [directory.path, KeyFolder(of: directory).path] }

    private static func files(in folder: String) -> [String] {
        ((try? GivenFile.names(inFolder: folder)) ?? []).filter { $0.contains(".old-") && !$0.contains(".unfinished-") }
            .sorted().map { "\(folder)/\($0)" }
    }

    /// Writes a key to `file`, after copies that travel with the data directory and with the backups.
    package func store(_ old: MasterKey, under new: MasterKey, as file: String) throws {
        let box = try CryptoEngine(masterKey: new, in: ProcessContext.get()).seal(old.text, as: .retiredMasterKey)
        let text = Secret(Self.prefix + Data(box).base64EncodedString() + "\n")
        let name = "master.key.old-" + (file.split(separator: ".old-").last ?? "")
        try? directory.backups.make()
        for folder in [directory.backups.path, directory.path] {
            try? directory.writeAtomically(text, to: "\(folder)/\(name)", overwrites: false)
        }
        try directory.writeAtomically(text, to: file, overwrites: true)
    }

    /// Encrypts what an interrupted rotation or an earlier release has left in the clear, in kmsd's own folders.
    func encryptLeftovers(under current: MasterKey, tell: (String) -> Void) {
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
    /// - Parameter folders: searched beside kmsd's own.
    package func predecessors(of key: MasterKey, in folders: [String]) throws -> [MasterKey] {
        var boxes = Set((ownFolders + [directory.backups.path] + folders).flatMap(Self.files).compactMap(Self.box))
        var found: [MasterKey] = []
        var untried = [key]
        while let next = untried.popLast() {
            let engine = try CryptoEngine(masterKey: next, in: ProcessContext.get())
            for box in boxes {
                guard let old = try? engine.open(Array(box), as: .retiredMasterKey).withBytes({ MasterKey(text: $0) })
                else { continue }
                boxes.remove(box)
                found.append(old)
                untried.append(old)
            }
        }
        return found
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
