// SPDX-License-Identifier: Apache-2.0
internal import KMSStore
internal import KMSSupport

/// The files of the data directory that kmsd has started with, and needs for its next start.
struct StartFiles {
    private let directory: DataDirectory
    private let masterKeyHash: Int?

    init(_ directory: DataDirectory) {
        self.directory = directory
        masterKeyHash = Self.hash(ofFile: directory.masterKeyFile)
    }

    /// The names of those that are gone or overwritten.
    var lost: [String] {
        var paths: [String] = []
        if let masterKeyHash, masterKeyHash != Self.hash(ofFile: directory.masterKeyFile) {
            paths.append(directory.masterKeyFile)
        }
        if !Path.isTaken(directory.databaseFile) { paths.append(directory.databaseFile) }
        return paths.map { String($0.dropFirst(directory.path.count + 1)) }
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
