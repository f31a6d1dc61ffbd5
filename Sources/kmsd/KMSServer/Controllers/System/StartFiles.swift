// SPDX-License-Identifier: Apache-2.0
internal import KMSStore
internal import KMSSupport

/// The files that kmsd has started with, and needs for its next start.
struct StartFiles {
    private let directory: DataDirectory
    private let masterKey: (file: String, hash: Int)?

    init(_ directory: DataDirectory, masterKeyFile: String?) {
        self.directory = directory
        // A file that the operator has named may be meant to vanish after the start.
        let own = masterKeyFile.flatMap { KeyFolder(of: directory).has($0) ? $0 : nil }
        masterKey = own.flatMap { file in Self.hash(ofFile: file).map { (file, $0) } }
    }

    /// The paths of those that are gone or overwritten.
    var lost: [String] {
        var paths: [String] = []
        // A passed test moves an earlier release's key into the key folder.
        if let masterKey, !KeyFolder(of: directory).files.contains(where: { Self.hash(ofFile: $0) == masterKey.hash }) {
            paths.append(masterKey.file)
        }
        if !Path.isTaken(directory.databaseFile) { paths.append(directory.databaseFile) }
        return paths
    }

    /// It only notices a change, and never leaves this process. A retyped copy can differ in spacing and case.
    private static func hash(ofFile path: String) -> Int? {
        guard var file = try? GivenFile(path: path) else { return nil }
        defer { file.bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
        let lowercaseBit: UInt8 = 0x20
        var hasher = Hasher()
        for byte in file.bytes where byte > UInt8(ascii: " ") { hasher.combine(byte | lowercaseBit) }
        return hasher.finalize()
    }
}
