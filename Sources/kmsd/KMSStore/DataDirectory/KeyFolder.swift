// SPDX-License-Identifier: Apache-2.0
package import GRDB
internal import Glibc
package import KMSSupport

/// The folder with the master key, which is outside the data directory so that a copy of that opens nothing.
/// A database finds its key here by the key's ID. No key in it is ever overwritten by another KMS's.
package struct KeyFolder {
    package let path: String
    private let directory: DataDirectory

    package init(of directory: DataDirectory) {
        self.directory = directory
        path = directory.sibling("key")
    }

    package var defaultFile: String { path + "/master.key" }

    // MARK: Finding

    /// The files that may have the key. An earlier release's `master.key` in the data directory comes first.
    /// A rotation's new key stands for the file that it will replace.
    package var files: [String] {
        let inData = directory.masterKeyFile
        let earlier = [inData, inData + ".new"].contains(where: Path.isTaken) ? [Path.target(of: inData)] : []
        return earlier + storedFiles + (directory.successor.map { KeyFolder(of: $0).storedFiles } ?? [])
    }

    private var storedFiles: [String] {
        let names = ((try? GivenFile.names(inFolder: path)) ?? []).compactMap { $0.split(separator: ".new-").first }
            .filter { $0 == "master.key" || ($0.hasPrefix("master-") && $0.hasSuffix(".key")) }
        return Set(names).sorted { ($0.count, $0) < ($1.count, $1) }.map { "\(path)/\($0)" }
    }

    /// Whether a path leads to one of those files.
    package func has(_ file: String) -> Bool {
        FileIdentity(of: file).map(files.map(FileIdentity.init).contains) ?? false
    }

    package static func id(ofFile file: String) -> String? { (try? MasterKeyFile.read(file))?.id }

    /// The file with a database's key. Otherwise the one that most likely should have it, whose error is the useful one.
    package func file(for db: Database) throws -> String {
        let id = try DataStore.masterKeyID(in: db)
        let files = files
        if let id, let found = files.first(where: { Self.id(ofFile: $0) == id }) { return found }
        if let replacement = try KeyReplacement.latest(in: db),
            let pending = files.first(where: { Path.isTaken(replacement.newFile(for: $0)) })
        {
            return pending
        }
        return files.first ?? defaultFile
    }

    // MARK: Storing

    /// Stores a key file. Another form of the same key, such as one with another passphrase, is set aside.
    ///
    /// - Returns: its path.
    package func store(_ text: Secret) throws -> String {
        let file = try storedFiles.first { (try? MasterKeyFile.content($0))?.equals(text) == true } ?? freeName()
        if !Path.isTaken(file) { try directory.writeAtomically(text, to: file, overwrites: false) }
        try setAsideOtherForms(of: file)
        return try makeDefault(file)
    }

    /// Gives the live key the name that the manual copies. Its ID finds each key under any name, also after a crash here.
    ///
    /// - Returns: its path afterwards.
    func makeDefault(_ file: String) throws(StartError) -> String {
        guard file != defaultFile, storedFiles.contains(file) else { return file }
        if Path.isTaken(defaultFile) { try move(defaultFile, to: freeName()) }
        try move(file, to: defaultFile)
        try FileCheck.sync(path)
        return defaultFile
    }

    private func move(_ file: String, to name: String) throws(StartError) {
        guard rename(file, name) == 0 else { throw StartError(cannot: "rename \(file)", errno) }
        unlink(FormatMark.path(forKey: name))
        rename(FormatMark.path(forKey: file), FormatMark.path(forKey: name))
    }

    package func freeName() throws(StartError) -> String {
        try directory.makeSibling(path)
        try directory.requireLasting(keyFolder: path)
        var (file, number) = (defaultFile, 1)
        while Path.isTaken(file) {
            number += 1
            file = "\(path)/master-\(number).key"
        }
        // The mark of a key that the operator has deleted.
        unlink(FormatMark.path(forKey: file))
        return file
    }

    /// An ID must find one file. After the next rotation, `RetiredKeys` encrypts the others.
    private func setAsideOtherForms(of file: String) throws(StartError) {
        guard let id = Self.id(ofFile: file) else { return }
        for other in storedFiles where FileIdentity(of: other) != FileIdentity(of: file) && Self.id(ofFile: other) == id
        {
            guard rename(other, "\(other).old-\(newID().suffix(12))") == 0 else {
                throw StartError(cannot: "rename \(other)", errno)
            }
        }
    }

    // MARK: Emptying the data directory

    /// Removes the key, or the link to it, that an earlier release has kept in a data directory. Some copying tools follow
    /// links. The key is always on the disk here first, so the next call finishes an interrupted one.
    ///
    /// - Parameter isTested: whether a saved copy of the key has passed the test. Until then, a copy of the directory may
    ///   be the operator's only backup, so the key itself stays.
    /// - Returns: the key's file, if it has moved.
    @discardableResult
    package func takeKey(from data: DataDirectory, isTested: Bool, tell: (String) -> Void) -> String? {
        let entry = data.masterKeyFile
        do {
            var moved: String?
            if Path.link(at: entry) != nil {
                try keepTarget(ofLink: entry, isLive: data.path == directory.path)
            } else {
                guard isTested, let text = try MasterKeyFile.content(entry) else { return nil }
                moved = try store(text)
            }
            guard unlink(entry) == 0 else { throw StartError(cannot: "remove \(entry)", errno) }
            try FileCheck.sync(data.path)
            let place = moved.map { "moved the master key to \($0)" } ?? "removed the link \(entry)"
            tell(
                "\(place). If earlier copies of the data directory have the key, replace it with: "
                    + "kmsd rotate-master-key --copy-to DIR")
            return moved
        } catch {
            tell("\(entry) stays in the data directory: \(error)")
            return nil
        }
    }

    /// A key that is elsewhere gets its link in this folder.
    private func keepTarget(ofLink link: String, isLive: Bool) throws(StartError) {
        let target = Path.target(of: link)
        let isKnown =
            storedFiles.contains { Path.resolved($0) == Path.resolved(target) && Path.isTaken($0) }
            || Path.parent(of: target) == path
        if !isKnown {
            let file = try freeName()
            // Only the first step is resolved, because the operator may redirect the further ones.
            let next = Path.link(at: link) ?? target
            let place = next.hasPrefix("/") ? next : "\(DataDirectory(Path.parent(of: link)).absolutePath)/\(next)"
            guard symlink(place, file) == 0, directory.owner?.take(link: file) ?? true
            else { throw StartError(cannot: "write \(file)", errno, otherwise: .cannotCreate) }
            try FileCheck.sync(path)
        }
        if isLive { try setAsideOtherForms(of: target) }
    }
}
