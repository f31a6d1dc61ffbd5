// SPDX-License-Identifier: Apache-2.0
internal import Glibc
internal import KMSSupport

/// An empty file that exists from a rotation of the master key until a copy of that key has restored a backup.
package struct UntestedMasterKey {
    private let directory: DataDirectory
    private var path: String { directory.path + "/backup.untested" }

    package init(in directory: DataDirectory) { self.directory = directory }

    package var isSet: Bool { Path.isTaken(path) }

    package func set() throws(StartError) {
        if !isSet { try directory.write(Secret(""), to: path, mode: 0o600) }
    }

    package func clear() throws(StartError) {
        guard !isSet || unlink(path) == 0 else { throw StartError(cannot: "delete \(path)", errno) }
    }
}
