// SPDX-License-Identifier: Apache-2.0
internal import Dispatch
internal import Glibc
package import KMSModel
internal import KMSSupport

/// The folder of the backups that kmsd names itself. Its disk may hang.
package struct BackupFolder: Sendable {
    package let path: String
    private let directory: DataDirectory

    init(of directory: DataDirectory) {
        self.directory = directory
        path = directory.sibling("backup")
    }

    package func make() throws(StartError) { try directory.makeSibling(path) }

    /// Creates the folder, and fails if a write there would hang. A disk may have to spin up first.
    package func prepare() throws {
        try withTimeout(seconds: 20) {
            try make()
            _ = AtomicFile(file(at: .now))
        }
    }

    package func file(at time: Timestamp) -> String { Self.file(in: path, at: time) }

    package static func file(in folder: String, at time: Timestamp) -> String { "\(folder)/kmsd-\(time)" }

    /// Accesses the folder for work that must go on without it. After the timeout, `body` continues on its own thread.
    package func withTimeout<Value: Sendable>(seconds: Int = 3, _ body: @escaping @Sendable () throws -> Value) throws
        -> Value
    {
        let outcome = Locked<Result<Value, any Error>?>(nil)
        let done = DispatchSemaphore(value: 0)
        DispatchQueue(label: "kmsd backup folder").async {
            let result = Result(catching: body)
            outcome.withLock { $0 = result }
            done.signal()
        }
        let isLate = done.wait(timeout: .now() + .seconds(seconds)) == .timedOut
        guard !isLate, let result = outcome.withLock({ $0 }) else {
            throw StartError("\(path) does not respond; repair its disk, or run umount -l", .unavailable)
        }
        return try result.get()
    }

    /// The backups in a folder, with the names that this release and the earlier ones give them.
    ///
    /// - Parameter orNamed: also the files that the operator may have named, such as kmsd-monday.
    package static func files(in folder: String, orNamed: Bool = false) throws(StartError) -> [String] {
        do throws(GivenFile.Failure) {
            return try GivenFile.names(inFolder: folder)
                .filter { $0.hasPrefix("kmsd-") && !$0.contains(".unfinished-") && (orNamed || isAutomatic($0)) }
                .sorted().map { "\(folder)/\($0)" }
        } catch {
            guard error.code == ENOENT else { throw StartError(cannot: "list \(folder)", error.code) }
            return []
        }
    }

    package static func isAutomatic(_ path: String) -> Bool {
        let weekdays = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"]
        return time(inName: path) != nil || weekdays.contains { ("/" + path).hasSuffix("/kmsd-" + $0) }
    }

    /// What the clock said when a backup began.
    package static func time(inName path: String) -> Timestamp? {
        path.split(separator: "/").last.flatMap { Timestamp(String($0.dropFirst(5))) }
    }
}
