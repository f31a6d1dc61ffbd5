internal import Glibc

/// The counters of all slots as a file of the process's own in a common directory, for `kmsctl doctor` and for
/// Prometheus's node_exporter, whose text format it has.
///
/// A call that changed a counter updates the file before it returns, so the file is current without a thread or a timer.
/// A process that creates its file also removes those of exited processes that have not changed for an hour.
package final class CountersDump: Sendable {
    package struct Slot: Sendable {
        package var number: Int
        package var label: String
        package var counters: Counters

        package init(number: Int, label: String, counters: Counters) {
            self.number = number
            self.label = label
            self.counters = counters
        }
    }

    private struct State {
        var generation: UInt64 = .max
        /// When to check that the file is in place, or to retry creating it.
        var due: UInt64 = 0
        /// The sum of the slots' revisions that the file includes.
        var revision: UInt64 = 0
        var file: CountersFile?
    }

    private let directory: String
    private let interval: UInt64
    private let slots: [Slot]
    private let state = Locked(State())

    package init(directory: String, seconds: Int, slots: [Slot]) {
        self.directory = directory
        self.slots = slots
        interval = UInt64(clamping: seconds).multipliedReportingOverflow(by: 1_000_000_000).partialValue
    }

    package static var prefix: String { "kms-pkcs11-" }
    package static var suffix: String { ".prom" }

    /// Brings the file up to date. Makes no system call unless a counter has changed or the interval has passed.
    package func update(now: UInt64 = Deadline.now) {
        let generation = Gate.generation
        let revision = slots.reduce(0) { $0 &+ $1.counters.revision }
        let isNeeded = state.withLock {
            $0.generation != generation || now >= $0.due || ($0.file != nil && revision > $0.revision)
        }
        guard isNeeded else { return }
        let snapshots = slots.map(\.counters.snapshot)
        let (isFirst, failure) = state.withLock { state -> (Bool, CInt?) in
            let isFirst = state.generation != generation
            if isFirst { state = State(generation: generation) }
            return (isFirst, write(snapshots, revision: revision, now: now, &state))
        }
        guard isFirst else { return }
        if let failure { complain(failure) } else { removeOld() }
    }

    /// Updates and closes the file, for C_Finalize.
    package func finish() {
        state.withLock { $0.due = 0 }
        update()
        state.withLock { ($0.file, $0.due) = (nil, 0) }
    }

    /// Returns errno if the file cannot be created.
    private func write(_ snapshots: [Counters.Snapshot], revision: UInt64, now: UInt64, _ state: inout State) -> CInt? {
        state.revision = max(state.revision, revision)
        if state.file?.update(snapshots) == false { (state.file, state.due) = (nil, 0) }
        guard now >= state.due else { return nil }
        state.due = now &+ interval
        let path = "\(directory)/\(CountersDump.prefix)\(getpid())\(CountersDump.suffix)"
        guard state.file?.isAt(path) != true else { return nil }
        // After a failure the open file stays in use: the host may have entered a chroot.
        guard let file = CountersFile(path: path, slots: slots, snapshots: snapshots) else { return errno }
        (state.file, state.revision) = (file, revision)
        return nil
    }

    /// Once per process: a directory that is not there must not fill the log.
    private func complain(_ code: CInt) {
        let reason = strerror(code).map { String(cString: $0) } ?? "error \(code)"
        Log.warning(
            "cannot write the counters to \(directory): \(reason); make it writable by this process's user, or"
                + " remove counters_dir")
    }

    /// Names are ours, so nothing else in the directory is touched.
    private func removeOld() {
        guard let folder = opendir(directory) else { return }
        defer { closedir(folder) }
        let now = time(nil)
        while let entry = readdir(folder) {
            let name = withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
                String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            guard let process = CountersDump.process(name), kill(process, 0) != 0, errno == ESRCH else { continue }
            let path = "\(directory)/\(name)"
            var status = stat()
            guard stat(path, &status) == 0, now - status.st_mtim.tv_sec > 3_600 else { continue }
            unlink(path)
        }
    }

    /// The process that wrote a file of this name; nil: it is none of ours.
    package static func process(_ name: String) -> Int32? {
        guard name.hasPrefix(prefix), name.hasSuffix(suffix) else { return nil }
        return Int32(name.dropFirst(prefix.utf8.count).dropLast(suffix.utf8.count)).flatMap { $0 > 0 ? $0 : nil }
    }

    /// With what decimals are needed.
    package static func seconds(_ nanoseconds: UInt64) -> String {
        let fraction = String(nanoseconds % 1_000_000_000)
        var digits = String(repeating: "0", count: 9 - fraction.utf8.count) + fraction
        while digits.hasSuffix("0") { digits.removeLast() }
        return "\(nanoseconds / 1_000_000_000)" + (digits.isEmpty ? "" : "." + digits)
    }
}
