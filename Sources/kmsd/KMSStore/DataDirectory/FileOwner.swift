internal import Glibc
internal import KMSSupport

/// Who gets the files that kmsd makes. Root may run a command on the data directory of a service, and the service's user
/// must be able to read what that leaves.
package struct FileOwner: Sendable {
    let user: uid_t
    private let group: gid_t

    /// The same as of a file or directory that is there; nil: there is none.
    package init?(of path: String) {
        var status = stat()
        guard stat(path, &status) == 0 else { return nil }
        (user, group) = (status.st_uid, status.st_gid)
    }

    /// Gives away what this process has just made. Never what was there before: in the directory of another user that may
    /// be a link to any file of the machine.
    ///
    /// - Returns: false: see errno. Only root can give files away; for others this does nothing.
    package func take(_ descriptor: Int32) -> Bool {
        var status = stat()
        guard geteuid() == 0, fstat(descriptor, &status) != 0 || status.st_uid != user else { return true }
        return fchown(descriptor, user, group) == 0
    }

    /// The same for a symbolic link itself.
    func take(link: String) -> Bool { geteuid() != 0 || lchown(link, user, group) == 0 }

    /// Opens a file, and makes it for the owner of its directory (mode 0600) when there is none.
    ///
    /// - Returns: -1: see errno.
    static func open(_ file: String, _ flags: Int32) -> Int32 {
        let made = Glibc.open(file, flags | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard made >= 0 else { return errno == EEXIST ? Glibc.open(file, flags | O_CLOEXEC) : made }
        guard FileOwner(of: Path.parent(of: file))?.take(made) ?? true else {
            let number = errno
            close(made)
            unlink(file)
            errno = number
            return -1
        }
        return made
    }

    /// For messages: the name of a user, or the number of one without a name.
    static func name(_ user: uid_t) -> String {
        getpwuid(user).flatMap { entry in entry.pointee.pw_name.map { String(cString: $0) } } ?? "\(user)"
    }
}
