import CommandSupport
import Glibc
import KMSSupport

/// Checks the folder that `--output` names. An agent changes its mode and deletes files in it, so nobody else may use it.
struct FolderContent {
    /// What an agent expects under one of its own names.
    fileprivate enum EntryKind { case file, link, directory }

    fileprivate enum Problem {
        case otherOwner
        case unreadable(reason: String)
        case otherContent
        case otherEntry(name: String, expected: EntryKind)
        case linkLeadsOutside
    }

    static let lock = ".lock"
    static let link = "current"
    /// The next link, which a rename makes the current one.
    static let newLink = ".current.new"
    /// Every program uses these folders, so a stricter mode would stop the machine.
    private static let shared = ["/", "/tmp", "/var/tmp", "/run", "/run/lock", "/dev", "/dev/shm"]

    /// Who may read the keys: the same group as before, but never all users.
    let access: FolderAccess

    /// - Throws: `CommandFailure` unless the folder belongs to this user, and is empty or an agent's.
    init(of path: String, _ folder: stat) throws {
        guard folder.st_uid == geteuid() else { throw Problem.otherOwner.failure(in: path) }
        let names: Set<String>
        do {
            names = Set(try GivenFile.names(inFolder: path))
        } catch {
            throw Problem.unreadable(reason: error.reason).failure(in: path)
        }
        guard Self.mayBelongToAgent(names), !Self.isShared(folder) else { throw Problem.otherContent.failure(in: path) }
        if names.contains(Self.lock) { try Self.check(Self.lock, in: path, is: .file) }
        if names.contains(Self.link) {
            try Self.check(Self.link, in: path, is: .link)
            _ = try Self.target(in: path)
        }
        var generations: stat?
        if names.contains(Generation.parent) {
            generations = try Self.check(Generation.parent, in: path, is: .directory)
        }
        access = Self.access(to: folder, generations: generations)
    }

    /// The generation that the link `current` names, relative to the folder; nil without that link.
    ///
    /// - Throws: `CommandFailure` if the link leads anywhere else.
    static func target(in path: String) throws -> String? {
        guard let target = Path.link(at: "\(path)/\(link)") else { return nil }
        let parts = target.split(separator: "/", omittingEmptySubsequences: false)
        let isGeneration = parts.count == 2 && parts[0] == Generation.parent && !["", ".", ".."].contains(parts[1])
        guard isGeneration else { throw Problem.linkLeadsOutside.failure(in: path) }
        return target
    }

    private static func mayBelongToAgent(_ names: Set<String>) -> Bool {
        let wasUsedByAgent = names.contains(Generation.parent) && !names.isDisjoint(with: [lock, link])
        // An agent may have just begun, and an empty file system has lost+found.
        let hasNothingElse = names.isSubset(of: [lock, link, newLink, Generation.parent, "lost+found"])
        return wasUsedByAgent || hasNothingElse
    }

    /// No agent leaves its folder open to all users. If the folder is open, the folder of the generations has the agent's choice.
    private static func access(to folder: stat, generations: stat?) -> FolderAccess {
        let isOpenToAll = folder.st_mode & 0o007 != 0
        guard isOpenToAll else { return FolderAccess(keeping: folder) }
        guard let generations else { return FolderAccess(group: nil) }
        return FolderAccess(keeping: generations)
    }

    @discardableResult
    private static func check(_ name: String, in path: String, is kind: EntryKind) throws -> stat {
        var status = stat()
        guard lstat("\(path)/\(name)", &status) == 0 else { throw OutputFolder.failure("\(path)/\(name)") }
        guard status.st_mode & S_IFMT == kind.mode, status.st_uid == geteuid() else {
            throw Problem.otherEntry(name: name, expected: kind).failure(in: path)
        }
        return status
    }

    private static func isShared(_ folder: stat) -> Bool {
        shared.contains { name in
            var status = stat()
            return stat(name, &status) == 0 && status.st_dev == folder.st_dev && status.st_ino == folder.st_ino
        }
    }
}

extension FolderContent.EntryKind {
    fileprivate var mode: mode_t {
        switch self {
        case .file: S_IFREG
        case .link: S_IFLNK
        case .directory: S_IFDIR
        }
    }

    fileprivate var noun: String {
        switch self {
        case .file: "a file"
        case .link: "a symbolic link"
        case .directory: "a directory"
        }
    }
}

extension FolderContent.Problem {
    fileprivate func failure(in path: String) -> CommandFailure {
        switch self {
        case .otherOwner:
            CommandFailure(
                .cannotCreate, "\(path) belongs to another user",
                remedy: "Specify a directory owned by the agent's user.")
        case .unreadable(let reason):
            CommandFailure(.cannotCreate, "cannot read \(path): \(reason)")
        case .otherContent:
            CommandFailure(
                .cannotCreate, "\(path) already exists and was not created by an agent",
                remedy: "Specify a new or empty directory, such as \(path)/kms-tls.")
        case .otherEntry(let name, let expected):
            CommandFailure(
                .cannotCreate, "\(path)/\(name) is not \(expected.noun) owned by the agent's user",
                remedy: "Move it, or specify another directory.")
        case .linkLeadsOutside:
            CommandFailure(
                .cannotCreate, "\(path)/\(FolderContent.link) points outside \(path)/\(Generation.parent)",
                remedy: "Remove this link, or specify another directory.")
        }
    }
}
