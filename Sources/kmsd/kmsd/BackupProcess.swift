// SPDX-License-Identifier: Apache-2.0
import Foundation
import KMSStore
import KMSSupport

/// Runs a server's backups as `kmsd backup`. A process of its own has a lower priority than signatures, can end when its
/// disk hangs, and cannot take the server along when it meets damaged data.
struct BackupProcess: Sendable {
    private let directory: DataDirectory

    private static var stallSeconds: Int { 60 }

    init(of directory: DataDirectory) { self.directory = directory }

    @Sendable func run(masterKey: MasterKey?, tell: @Sendable (String) -> Void) throws {
        let process = Process()
        let (input, messages) = (Pipe(), Pipe())
        // After an upgrade of the package, that is still the server's own version. A chroot may have no /proc.
        let program = Path.isTaken("/proc/self/exe") ? "/proc/self/exe" : KMSD.arguments.first ?? ""
        process.executableURL = URL(filePath: program)
        process.arguments =
            ["backup", "--automatic", "--data", directory.absolutePath]
            + (masterKey == nil ? [] : ["--master-key-file", "/dev/stdin"])
        process.standardInput = input
        process.standardOutput = FileHandle.nullDevice
        process.standardError = messages
        masterKey?.text.withBytes { _ = writeAll($0, to: input.fileHandleForWriting.fileDescriptor) }
        try input.fileHandleForWriting.close()
        try process.run()
        let text = String(decoding: try messages.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
        process.waitUntilExit()
        var lines = text.split(separator: "\n").map { String($0.trimmingPrefix("kmsd: ")) }
        let failure =
            process.terminationStatus == 0
            ? nil : lines.popLast() ?? "it ended with status \(process.terminationStatus)"
        lines.forEach(tell)
        if let failure { throw StartError(failure) }
    }

    /// Ends this process if a snapshot makes no progress, because the live database's log would grow until its disk is full.
    ///
    /// - Parameter followsParent: it also ends with the server.
    /// - Returns: the function for `Backup.onSnapshot`.
    static func watchdog(followsParent: Bool) -> @Sendable (Bool) -> Void {
        let lastStep = Locked<ContinuousClock.Instant?>(nil)
        let parent = getppid()
        Thread.detachNewThread {
            while !followsParent || getppid() == parent {
                Gate.pause(milliseconds: 100)
                guard let step = lastStep.withLock({ $0 }), .now - step > .seconds(stallSeconds) else { continue }
                Output.complain("the backup's disk has not responded for \(stallSeconds) seconds; repair or unmount it")
                break
            }
            _exit(StartError.Cause.inputOutput.rawValue)
        }
        return { isRunning in lastStep.withLock { $0 = isRunning ? .now : nil } }
    }
}
