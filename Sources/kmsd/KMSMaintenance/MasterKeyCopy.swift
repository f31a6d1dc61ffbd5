// SPDX-License-Identifier: Apache-2.0
internal import Glibc
internal import KMSModel
package import KMSStore
internal import KMSSupport

/// `kmsd rotate-master-key --copy-to`: the operator's folder for the saved copy of the master key.
package struct MasterKeyCopy {
    package let file: String
    private let folder: String
    private let directory: DataDirectory

    /// - Throws: `StartError` if no copy can be written there.
    package init(in folder: String, of directory: DataDirectory) throws {
        (self.folder, self.directory) = (folder, directory)
        file = DataDirectory(folder).masterKeyFile
        try directory.refuseOwnFolder(folder, for: file)
        guard !KeyFolder(of: directory).has(file) else {
            throw StartError("\(file) is kmsd's own master key file; specify another folder", .usage)
        }
        guard AtomicFile(file) != nil else {
            throw StartError(cannot: "write \(file)", errno, otherwise: .cannotCreate)
        }
    }

    /// Copies a key file. An earlier copy gets a dated name.
    ///
    /// - Returns: that name.
    package func save(_ keyFile: String) throws -> String? {
        guard let text = try MasterKeyFile.content(keyFile) else { throw StartError(cannot: "read \(keyFile)", ENOENT) }
        let earlier = Path.isTaken(file) ? "\(file).old-\(Timestamp.now)-\(newID().suffix(4))" : nil
        if let earlier, rename(file, earlier) != 0 { throw StartError(cannot: "rename \(file) to \(earlier)", errno) }
        try DataDirectory(folder).writeAtomically(text, to: file, overwrites: false)
        return earlier
    }
}
