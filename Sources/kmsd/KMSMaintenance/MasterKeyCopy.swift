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
        guard let probe = AtomicFile(file) else {
            throw StartError(cannot: "write \(file)", errno, otherwise: .cannotCreate)
        }
        var status = stat()
        guard fstat(probe.descriptor, &status) == 0, status.st_mode & 0o007 == 0 else {
            throw StartError("other users could read a file in \(folder); mount its disk with umask=077", .permission)
        }
    }

    /// An earlier copy gets a name that the operator deletes later, so it must be a key of this KMS.
    package func requireOwn(before current: MasterKey) throws {
        guard Path.isTaken(file) else { return }
        let known = try [current] + RetiredKeys(of: directory).predecessors(of: current, in: [])
        let id = try MasterKeyFile.read(file)?.id
        guard try !known.contains(where: { try $0.id(in: ProcessContext.get()) == id }) else { return }
        throw StartError(
            "\(file) is no master key of this KMS, so nothing was changed; specify another folder", .cannotCreate)
    }

    /// Copies a key file. An earlier copy gets a dated name.
    ///
    /// - Returns: that name.
    package func save(_ keyFile: String) throws -> String? {
        guard let text = try MasterKeyFile.content(keyFile) else { throw StartError(cannot: "read \(keyFile)", ENOENT) }
        var earlier: String?
        // The folder is never without a key.
        if let old = try MasterKeyFile.content(file) {
            let name = "\(file).old-\(Timestamp.now)-\(newID().suffix(4))"
            try DataDirectory(folder).writeAtomically(old, to: name, overwrites: false)
            earlier = name
        }
        try DataDirectory(folder).writeAtomically(text, to: file, overwrites: true)
        return earlier
    }
}
