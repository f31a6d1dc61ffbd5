// SPDX-License-Identifier: Apache-2.0
import Glibc

/// Lets one kmsctl at a time work in a directory. The kernel releases the lock of a process that is killed.
package enum DirectoryLock {
    /// - Parameter isInherited: child processes keep the lock if kmsctl is killed.
    package static func holding<Result>(_ directory: String, isInherited: Bool, _ body: () throws -> Result) throws
        -> Result
    {
        // Other users cannot open this file, so they cannot block a renewal.
        let path = directory + "/.kmsctl.lock"
        let descriptor = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | (isInherited ? 0 : O_CLOEXEC), 0o600)
        guard descriptor >= 0 else { throw PrivateFile.failure(path) }
        defer { close(descriptor) }
        if flock(descriptor, LOCK_EX | LOCK_NB) != 0 {
            Output.note("waiting for another run that uses \(directory)")
            guard flock(descriptor, LOCK_EX) == 0 else { throw PrivateFile.failure(path) }
        }
        defer { flock(descriptor, LOCK_UN) }
        return try body()
    }
}
