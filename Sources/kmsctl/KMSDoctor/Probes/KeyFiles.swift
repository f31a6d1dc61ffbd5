// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSSupport

/// Reads each key file once, so that all steps report on the same content.
enum KeyFiles {
    private static let known: Locked<[String: Result<KeyFileKind, CommandFailure>]> = Locked([:])

    static func kind(of path: String) throws(CommandFailure) -> KeyFileKind {
        let result = known.withLock { $0[path] } ?? Result { () throws(CommandFailure) in try KeyFileKind(path: path) }
        known.withLock { $0[path] = result }
        return try result.get()
    }
}
