// SPDX-License-Identifier: Apache-2.0
import Foundation
import KMSStore
import KMSSupport

/// Stops kmsd.service for a command that needs its data directory, and starts it again.
final class PackagedService: Sendable {
    private let directory: DataDirectory
    private let isStopped: Locked<Bool> = Locked(false)

    private init(_ directory: DataDirectory) { self.directory = directory }

    /// Runs a command that may call `stop`. The service then starts again, also after a failure.
    ///
    /// - Returns: whether it did.
    static func around(_ directory: DataDirectory, _ body: (PackagedService) throws -> Void) throws -> Bool {
        let service = PackagedService(directory)
        let outcome = Result { try body(service) }
        let isStopped = service.isStopped.withLock { $0 }
        let hasFailed = isStopped && systemctl("start") == nil
        if hasFailed { Output.complain("kmsd.service did not start again; see journalctl -u kmsd") }
        try outcome.get()
        if hasFailed { exit(StartError.Cause.unavailable.rawValue) }
        return isStopped
    }

    /// Does nothing for another directory, or without systemd.
    @Sendable func stop() throws {
        guard directory.isPackaged, geteuid() == 0,
            let state = Self.systemctl("show", "--property=ActiveState", "--value"),
            ["active", "activating", "reloading", "failed"].contains(state)
        else { return }
        // Ctrl-C or a lost connection must not leave the service stopped.
        for number in [SIGINT, SIGHUP, SIGPIPE] { signal(number, SIG_IGN) }
        isStopped.withLock { $0 = true }
        guard Self.systemctl("stop") != nil else {
            throw StartError("systemctl could not stop kmsd; nothing was changed", .unavailable)
        }
    }

    /// Returns its output, or nil if it fails.
    private static func systemctl(_ arguments: String...) -> String? {
        let (process, output) = (Process(), Pipe())
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = ["systemctl"] + arguments + ["kmsd.service"]
        (process.standardInput, process.standardOutput, process.standardError) = (
            FileHandle.nullDevice, output, FileHandle.nullDevice
        )
        guard (try? process.run()) != nil else { return nil }
        let text = String(decoding: (try? output.fileHandleForReading.readToEnd()) ?? Data(), as: UTF8.self)
        process.waitUntilExit()
        return process.terminationStatus == 0 ? text.trimmingCharacters(in: .whitespacesAndNewlines) : nil
    }
}
