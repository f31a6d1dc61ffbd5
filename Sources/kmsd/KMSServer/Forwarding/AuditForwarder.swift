// SPDX-License-Identifier: Apache-2.0
internal import Dispatch
internal import FoundationEssentials
internal import Glibc
internal import KMSModel
internal import KMSStore
internal import KMSSupport
package import Logging

/// Follows the stored audit log, and writes each record as a JSON line to the target of `audit.forward`.
///
/// It has its own thread, because the target may hang. No request waits for it: the log itself is the buffer.
package final class AuditForwarder: Sendable {
    package struct Status: Sendable {
        /// The last record that the target has flushed, or that was reported as lost.
        package fileprivate(set) var position: Int64
        package fileprivate(set) var lostRecords: Int64 = 0
        fileprivate var lastProgress: ContinuousClock.Instant = .now
        fileprivate var lastFailure: String?

        /// Why nothing is forwarded; nil while it works. A short pause is no stall.
        package var stall: String? {
            guard .now - lastProgress > .seconds(10) else { return nil }
            return lastFailure ?? "the target does not respond"
        }
    }

    /// A line that is no record.
    private struct Notice: Encodable {
        let notice: String
        let first_sequence: Int64
        var last_sequence: Int64?
        let message: String
        let time: String = Timestamp.now.rfc3339

        func json() throws -> [UInt8] {
            let encoder = JSONEncoder()
            encoder.outputFormatting = .sortedKeys
            return Array(try encoder.encode(self))
        }
    }

    private let destination: AuditDestination
    private let dataDirectory: String
    private let feed: AuditFeed
    private let audit: AuditLog
    private let logger: Logger
    private let state: Locked<Status>
    private let storedPosition: Locked<Int64?> = Locked(nil)
    /// When the thread gives up on the remaining records; nil until the server stops.
    private let deadline: Locked<ContinuousClock.Instant?> = Locked(nil)
    private let wakeUp: DispatchSemaphore = DispatchSemaphore(value: 0)
    private let thread: DispatchGroup = DispatchGroup()

    package var status: Status { state.withLock { $0 } }

    /// Starts forwarding.
    package init(to destination: AuditDestination, core: KMSCore, logger: Logger) throws {
        (self.destination, dataDirectory, audit, self.logger) = (destination, core.directory.path, core.audit, logger)
        feed = AuditFeed(database: core.pool, folder: ArchiveFolder(of: core.directory))
        state = Locked(Status(position: try feed.storedPosition()))
        // A pipe can lose its reader.
        signal(SIGPIPE, SIG_IGN)
        DispatchQueue(label: "kmsd audit forwarding").async(group: thread) { [self] in follow() }
    }

    /// Logs the start and end of each stall, until the task is cancelled.
    func watch() async {
        var logged: String?
        while (try? await Task.sleep(for: .seconds(1))) != nil {
            let stall: String? = status.stall
            guard stall != logged else { continue }
            logged = stall
            if let stall {
                logger.error(
                    "cannot forward the audit log; fix the target of audit.forward", metadata: ["reason": "\(stall)"])
            } else {
                logger.notice("forwarding the audit log again")
            }
        }
    }

    /// Forwards the last records, for two seconds at most. The next start forwards the rest.
    package func stop() async {
        try? await audit.settle()
        deadline.withLock { $0 = .now + .seconds(2) }
        wakeUp.signal()
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            DispatchQueue(label: "kmsd audit forwarding's end").async { [thread] in
                _ = thread.wait(timeout: .now() + .seconds(3))
                continuation.resume()
            }
        }
    }

    // MARK: The thread

    private var isStopping: Bool { deadline.withLock { $0 != nil } }

    private func follow() {
        let target: any AuditTarget = destination.makeTarget(dataDirectory: dataDirectory)
        let first: Int64 = status.position + 1
        let start = Notice(
            notice: "start", first_sequence: first,
            message:
                "Forwarding starts with record \(first). After a crash or a restore, earlier lines can have the same numbers"
        )
        do {
            try write([(try start.json(), first - 1)], to: target)
            while true {
                let isLastRound: Bool = isStopping
                var hasMore: Bool = false
                try retrying { hasMore = try feed.read(after: status.position) { try deliver($0, to: target) } }
                progress(to: status.position)
                storePosition()
                if hasMore { continue }
                if isLastRound { return }
                pause()
            }
        } catch {
            logger.warning("stopped before all audit records were forwarded; the next start forwards the rest")
        }
    }

    private func deliver(_ items: [AuditFeed.Item], to target: any AuditTarget) throws {
        var lines: [(json: [UInt8], position: Int64)] = []
        for item in items {
            switch item {
            case .record(let sequence, let json):
                let line: [UInt8] = Array("{\"sequence\":\(sequence),".utf8) + json.dropFirst()
                if line.count <= target.maxLine {
                    lines.append((line, sequence))
                } else {
                    lines.append(
                        (try reportGap(sequence...sequence, "the target accepts no line of that length"), sequence))
                }
            case .gap(let range, let reason): lines.append((try reportGap(range, reason), range.upperBound))
            }
        }
        try write(lines, to: target)
    }

    /// Returns once the target has all lines.
    private func write(_ lines: [(json: [UInt8], position: Int64)], to target: any AuditTarget) throws {
        var written = 0
        var flushed = 0
        var openCount = target.openCount
        func flush() throws {
            try target.flush()
            guard written > flushed else { return }
            flushed = written
            progress(to: lines[flushed - 1].position)
            storePosition()
        }
        try retrying {
            try target.prepare()
            if openCount != target.openCount { (written, openCount) = (flushed, target.openCount) }
            defer { if written > flushed, written < lines.count { try? flush() } }
            while written < lines.count {
                if let end = deadline.withLock({ $0 }), end < .now { throw CancellationError() }
                try target.write(lines[written].json)
                written += 1
                progress(to: status.position)
            }
            try flush()
        }
    }

    /// - Returns: the line that tells the target.
    private func reportGap(_ range: ClosedRange<Int64>, _ reason: String) throws -> [UInt8] {
        let (first, last) = (range.lowerBound, range.upperBound)
        var event = AuditEvent(system: "The audit records \(first) to \(last) were not forwarded, because \(reason)")
        event.severity = .error
        logger.error("\(event.message)")
        // On a full disk, the log, the metric and the target still have it.
        try? audit.note([event])
        state.withLock { $0.lostRecords += last - first + 1 }
        return try Notice(notice: "gap", first_sequence: first, last_sequence: last, message: event.message).json()
    }

    /// - Throws: `CancellationError` after a failure while the server stops.
    private func retrying(_ attempt: () throws -> Void) throws {
        while true {
            do {
                return try attempt()
            } catch {
                guard !isStopping else { throw CancellationError() }
                state.withLock { $0.lastFailure = "\(error)" }
                pause()
            }
        }
    }

    private func progress(to position: Int64) {
        state.withLock { ($0.position, $0.lastProgress, $0.lastFailure) = (position, .now, nil) }
    }

    /// If this fails, as on a full disk, the next round repeats it.
    private func storePosition() {
        let position: Int64 = status.position
        guard storedPosition.withLock({ $0 }) != position, (try? feed.store(position: position)) != nil else { return }
        storedPosition.withLock { $0 = position }
    }

    private func pause() { _ = wakeUp.wait(timeout: .now() + .seconds(1)) }
}
