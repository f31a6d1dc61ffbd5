// SPDX-License-Identifier: Apache-2.0
import KMSSupport

/// Lets one kmsctl at a time work in a directory. The kernel releases the lock of a process that is killed.
package enum DirectoryLock {
    /// - Parameters:
    ///   - isInherited: child processes keep the lock if kmsctl is killed.
    ///   - isShared: others can hold a shared lock at the same time.
    package static func holding<Result>(
        _ directory: String, file: String = ".kmsctl.lock", isInherited: Bool, isShared: Bool = false,
        waits: Bool = true, _ body: () throws -> Result
    ) throws -> Result {
        let path = "\(directory)/\(file)"
        guard let lock = FileLock(file: path, isInherited: isInherited) else { throw PrivateFile.failure(path) }
        if lock.take(isShared: isShared) != .taken {
            guard waits else { throw CommandFailure(.temporary, "another run of kmsctl holds \(path)") }
            Output.note(
                "waiting for another run of kmsctl, such as a timer's sync or renewal, to release \(path); that usually takes less than a minute"
            )
            guard lock.take(waiting: true, isShared: isShared) == .taken else { throw PrivateFile.failure(path) }
        }
        return try lock.holding(body)
    }

    package static func isHeld(_ directory: String, file: String) -> Bool {
        FileLock(file: "\(directory)/\(file)", creates: false)?.take(isShared: true) == .heldByOther
    }
}
