// SPDX-License-Identifier: Apache-2.0
internal import Glibc
package import KMSSupport

/// The folder with the master key, which is outside the data directory so that a copy of that opens nothing.
/// `DIR/master.key` is a symbolic link into it. No key in it is ever overwritten by another KMS's.
package struct KeyFolder {
    package let path: String
    private let directory: DataDirectory

    package init(of directory: DataDirectory) {
        self.directory = directory
        path = directory.sibling("key")
    }

    package var defaultFile: String { path + "/master.key" }

    /// Stores a key file, unless the folder has the same one.
    ///
    /// - Returns: its path.
    package func store(_ text: Secret) throws(StartError) -> String {
        let file = try place(for: text)
        if !Path.isTaken(file) { try directory.writeAtomically(text, to: file, overwrites: false) }
        return file
    }

    /// The file that has this content, or else a free name.
    package func place(for text: Secret?) throws(StartError) -> String {
        try directory.makeSibling(path)
        try refuseTemporary()
        var (file, number) = (defaultFile, 1)
        while Path.isTaken(file) {
            if let text, (try? MasterKeyFile.content(file))?.equals(text) == true { return file }
            number += 1
            file = "\(path)/master-\(number).key"
        }
        // The mark of a key that the operator has deleted.
        unlink(FormatMark.path(forKey: file))
        return file
    }

    /// The key must last as long as the data.
    private func refuseTemporary() throws(StartError) {
        let data = Mount(of: directory.path) ?? Mount(of: Path.parent(of: directory.path))
        guard Mount(of: path)?.isTemporary == true, data?.isTemporary == false else { return }
        throw StartError(
            "\(path) would not last as long as the data, and every key would be lost with the master key; "
                + "mount a named volume or a disk there", .cannotCreate)
    }

    /// Makes `master.key` of a directory a link to a key file, in one step.
    package static func link(_ directory: DataDirectory, to file: String) throws(StartError) {
        let new = directory.masterKeyFile + ".link"
        unlink(new)
        guard symlink(file, new) == 0, directory.owner?.take(link: new) ?? true,
            rename(new, directory.masterKeyFile) == 0
        else {
            throw StartError(cannot: "write \(directory.masterKeyFile)", errno, otherwise: .cannotCreate)
        }
        try FileCheck.sync(directory.path)
    }

    /// Moves the key that an earlier release kept in the data directory. A copy of that directory may be the operator's
    /// only backup, so only the key moves whose saved copy has passed the test.
    ///
    /// The key is on the disk in both places before the link replaces it, so the next call finishes an interrupted one.
    package func takeKeyOfDataDirectory(tested key: MasterKey, tell: (String) -> Void) {
        do {
            guard Path.link(at: directory.masterKeyFile) == nil,
                try MasterKeyFile.read(directory.masterKeyFile)?.id == key.id(in: ProcessContext.get()),
                let text = try MasterKeyFile.content(directory.masterKeyFile)
            else { return }
            let file = try store(text)
            try Self.link(directory, to: file)
            tell(
                "moved the master key to \(file). Earlier copies of the data directory still have it, "
                    + "so replace it with: kmsd rotate-master-key --copy-to DIR")
        } catch {
            tell("the master key stays in the data directory: \(error)")
        }
    }
}
