internal import Glibc
internal import KMSSupport
package import Logging
internal import Synchronization

/// Room on the disk of the data directory.
///
/// A file keeps some for the moment when nothing else is free. Then it is emptied, and what that gives is for people who log
/// in and for `kmsd archive-log`; apps are refused until there is room again, and the file takes it back.
package final class DiskRoom: Sendable {
    private enum Reserve {
        case none, kept, given
        /// The name belongs to a file or symbolic link of the operator's.
        case foreign
    }

    /// Enough for SQLite's write-ahead log, an archive and some thousand logins.
    private static var reserveBytes: Int { 8 << 20 }
    /// Free beside the reserve before apps are served again.
    private static var margin: Int { 4 << 20 }
    /// What is as good as nothing.
    private static var least: Int { 1 << 20 }

    private let directory: String
    private let logger: Logger
    private let isShortNow = Atomic(false)
    /// What was free when the log said so last; nil: there is enough.
    private let announced = Locked<Int?>(nil)

    package init(directory: String, logger: Logger) {
        self.directory = directory
        self.logger = logger
    }

    /// Whether what is left is not for apps.
    package var isShort: Bool { isShortNow.load(ordering: .relaxed) }

    /// Whether it depends on the free pages of the database, too, if apps are served.
    package var isReserveGiven: Bool { reserve == .given }

    private var file: String { directory + "/reserve" }

    private var reserve: Reserve {
        var status = stat()
        guard lstat(file, &status) == 0 else { return .none }
        // kmsd allocates whole blocks.
        guard status.st_mode & S_IFMT == S_IFREG, status.st_size.isMultiple(of: 512) else { return .foreign }
        return status.st_size > 0 ? .kept : .given
    }

    /// Something could not be written because the disk is full.
    func ranOut() {
        // Not when a quota or a test says so.
        guard let space = DiskSpace(of: directory), space.free < DiskRoom.reserveBytes / 2, reserve == .kept else {
            return
        }
        give()
    }

    /// Looks at the disk, as often as once a second.
    ///
    /// - Parameter freeInDatabase: bytes for which the database needs no room on the disk.
    /// - Returns: whether it can be written at all.
    func look(freeInDatabase: Int) -> Bool {
        guard let space = DiskSpace(of: directory) else { return true }
        guard !space.isReadOnly else { return false }
        announce(space)
        let hasRoom = space.free >= DiskRoom.reserveBytes + DiskRoom.margin
        switch reserve {
        case .none:
            guard hasRoom else { break }
            _ = keep()
            // An operator may have deleted the file while the disk was full.
            isShortNow.store(false, ordering: .relaxed)
        case .foreign:
            break
        case .kept:
            if space.free < DiskRoom.least { give() }
        case .given:
            if hasRoom, keep() {
                isShortNow.store(false, ordering: .relaxed)
            } else {
                isShortNow.store(lack(free: space.free, freeInDatabase: freeInDatabase) > 0, ordering: .relaxed)
            }
        }
        return true
    }

    /// The bytes that have to become free before apps are served again.
    package func lack(free: Int, freeInDatabase: Int) -> Int {
        guard isReserveGiven else { return 0 }
        return max(0, DiskRoom.reserveBytes + DiskRoom.margin - free - min(freeInDatabase, 1 << 60))
    }

    private func give() {
        guard truncate(file, 0) == 0 else { return }
        isShortNow.store(true, ordering: .relaxed)
    }

    private func keep() -> Bool {
        let isNew = reserve == .none
        let descriptor = FileOwner.open(file, O_WRONLY)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        guard posix_fallocate(descriptor, 0, off_t(DiskRoom.reserveBytes)) != 0 else { return true }
        if isNew { unlink(file) } else { _ = ftruncate(descriptor, 0) }
        return false
    }

    /// Once when a tenth of the disk is left, or 1 GB of a large one, and again each time that half of that is gone.
    private func announce(_ space: DiskSpace) {
        let limit = min(space.total / 10, 1 << 30)
        let isNews = announced.withLock { announced in
            if space.free > limit + limit / 4 { announced = nil }
            guard space.free < announced.map({ $0 / 2 }) ?? limit else { return false }
            announced = space.free
            return true
        }
        guard isNews else { return }
        logger.warning(
            "the disk is nearly full, and signing stops when it is full; free up space, or limit the audit log",
            metadata: ["directory": "\(directory)", "free": "\(space.free >> 20) MiB"])
    }

    /// Before a server or a command opens the database of a full disk, for which SQLite needs some room.
    package static func giveWhenFull(_ directory: DataDirectory, logger: Logger) {
        let room = DiskRoom(directory: directory.path, logger: logger)
        if let space = DiskSpace(of: directory.path), space.free < least, room.reserve == .kept { room.give() }
    }
}
