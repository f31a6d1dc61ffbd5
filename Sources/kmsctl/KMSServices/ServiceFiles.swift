// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSServing
import KMSSupport

/// One site's file in a program's folder, with its links.
struct ServiceFiles {
    let service: Service

    /// A deployment keeps owner and mode. PostgreSQL refuses a key that every user can read.
    private var access: FileAccess { get throws { .group(try service.account.group) } }

    func write() throws {
        for folder in [service.root, service.folder] where chmod(folder, 0o755) != 0 {
            throw PrivateFile.failure(folder)
        }
        if !PrivateFile.exists(service.file) { try access.write(Secret(""), to: service.file) }
        try access.apply(to: service.file)
        for link in service.links where Path.link(at: link) != service.file {
            guard symlink(service.file, link) == 0 else { throw PrivateFile.failure(link) }
        }
    }

    /// A path that the program's next start would miss, or could not read.
    func gap() throws -> String? {
        if let folder = [service.root, service.folder].first(where: { FileAccess.status(of: $0).st_mode & 0o001 == 0 })
        {
            return folder
        }
        if let link = service.links.first(where: { Path.link(at: $0) != service.file }) { return link }
        return try access.holds(for: service.file) ? nil : service.file
    }

    /// Deletes a site's file with its record. A path that is no longer a link to it is the operator's.
    static func delete(_ file: String, links: [String]) throws {
        for link in links + [file.withoutExtension + ".key"] where Path.link(at: link) == file { unlink(link) }
        for path in [file, FileTransaction.backup(of: file), file.withoutExtension + ".json"] {
            _ = try PrivateFile.remove(path)
        }
    }
}

/// Who can read one of a program's files.
enum FileAccess {
    case everybody
    case group(gid_t)
    /// A user's group can be one that many share, such as `nogroup`.
    case user(uid_t)

    private var wanted: (user: uid_t, group: gid_t, mode: mode_t) {
        switch self {
        case .everybody: (geteuid(), getegid(), 0o644)
        case .group(let group): (geteuid(), group, 0o640)
        case .user(let user): (user, getegid(), 0o400)
        }
    }

    /// All zeros if there is no such file.
    static func status(of path: String) -> stat {
        var status = stat()
        stat(path, &status)
        return status
    }

    func holds(for path: String) -> Bool {
        let status = Self.status(of: path)
        // A group without a permission does not matter.
        let hasGroup = if case .group(let group) = self { status.st_gid == group } else { true }
        return status.st_uid == wanted.user && hasGroup && status.st_mode & 0o777 == wanted.mode
    }

    func apply(to path: String) throws {
        guard !holds(for: path) else { return }
        guard chown(path, wanted.user, wanted.group) == 0, chmod(path, wanted.mode) == 0 else {
            throw PrivateFile.failure(path)
        }
    }

    func write(_ content: Secret, to path: String) throws {
        guard var new = AtomicFile(path), fchown(new.descriptor, wanted.user, wanted.group) == 0,
            fchmod(new.descriptor, wanted.mode) == 0,
            content.withBytes({ writeAll($0, to: new.descriptor) }), new.commit()
        else { throw PrivateFile.failure(path) }
    }
}

extension Service {
    var account: (user: uid_t, group: gid_t) {
        get throws {
            guard let entry = getpwnam(user)?.pointee else {
                throw CommandFailure(
                    .input, "the user \(user) does not exist",
                    remedy: "Install \(program) again, or remove the service.")
            }
            return (entry.pw_uid, entry.pw_gid)
        }
    }
}
