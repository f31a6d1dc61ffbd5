// SPDX-License-Identifier: Apache-2.0
import Glibc

/// Lets one kmsctl at a time work in a directory. The kernel releases the lock of a process that is killed.
package enum DirectoryLock {
    /// - Parameters:
    ///   - isInherited: child processes keep the lock if kmsctl is killed.
    ///   - isShared: others can hold a shared lock at the same time.
    package static func holding<Result>(
        _ directory: String, file: String = ".kmsctl.lock", isInherited: Bool, isShared: Bool = false,
        _ body: () throws -> Result
    ) throws -> Result {
        let mode = isShared ? LOCK_SH : LOCK_EX
        // Other users cannot open this file, so they cannot block a renewal.
        let path = "\(directory)/\(file)"
        let descriptor = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | (isInherited ? 0 : O_CLOEXEC), 0o600)
        guard descriptor >= 0 else { throw PrivateFile.failure(path) }
        defer { close(descriptor) }
        if flock(descriptor, mode | LOCK_NB) != 0 {
            Output.note(
                "waiting for another run of kmsctl, such as a timer's sync or renewal, to release \(path); that usually takes less than a minute"
            )
            guard flock(descriptor, mode) == 0 else { throw PrivateFile.failure(path) }
        }
        defer { flock(descriptor, LOCK_UN) }
        return try body()
    }

    package static func isHeld(_ directory: String, file: String) -> Bool {
        let descriptor = open("\(directory)/\(file)", O_RDWR | O_NOFOLLOW | O_CLOEXEC)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        return flock(descriptor, LOCK_SH | LOCK_NB) != 0
    }
}
