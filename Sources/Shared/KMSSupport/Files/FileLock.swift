// SPDX-License-Identifier: Apache-2.0
internal import Glibc

/// An open file or folder that can be locked with flock(2). The lock ends with this object, or with a process that is killed.
package final class FileLock: Sendable {
    package enum Outcome {
        case taken
        case heldByOther
        /// With `errno`. Some network file systems cannot lock.
        case failed(CInt)
    }

    package let descriptor: CInt

    /// Takes the descriptor over. It returns nil for a negative one, and leaves `errno`.
    package init?(descriptor: CInt) {
        guard descriptor >= 0 else { return nil }
        self.descriptor = descriptor
    }

    package convenience init?(folder: String, followsLink: Bool = true) {
        self.init(descriptor: open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC | (followsLink ? 0 : O_NOFOLLOW)))
    }

    /// Other users cannot open the file, so they cannot block its owner.
    ///
    /// - Parameter isInherited: child processes keep the lock if this one is killed.
    package convenience init?(file: String, creates: Bool = true, isInherited: Bool = false) {
        let flags = O_RDWR | O_NOFOLLOW | (creates ? O_CREAT : 0) | (isInherited ? 0 : O_CLOEXEC)
        self.init(descriptor: open(file, flags, 0o600))
    }

    deinit {
        // A child that still has the descriptor would keep the lock.
        release()
        close(descriptor)
    }

    package func release() { flock(descriptor, LOCK_UN) }

    package func take(waiting: Bool = false, isShared: Bool = false) -> Outcome {
        if flock(descriptor, (isShared ? LOCK_SH : LOCK_EX) | (waiting ? 0 : LOCK_NB)) == 0 { return .taken }
        return errno == EWOULDBLOCK ? .heldByOther : .failed(errno)
    }

    /// Keeps the lock until `body` ends.
    package func holding<Value, Failure: Error>(_ body: () throws(Failure) -> Value) throws(Failure) -> Value {
        defer { release() }
        return try body()
    }
}

extension FileLock.Outcome: Equatable {}
