import FortanixAPI
import FoundationEssentials
import Glibc
import KMSSupport

/// Results on standard output, everything else on standard error. Keys of the JSON are snake case and stable.
package enum Output {
    package static func json(_ value: some Encodable) throws {
        print(try encode(value))
    }

    /// One of many values, on a line of its own (JSON lines).
    package static func line(_ value: some Encodable) throws {
        print(try compact(value))
    }

    /// JSON without line breaks.
    package static func compact(_ value: some Encodable) throws -> String {
        try encode(value, formatting: [.sortedKeys, .withoutEscapingSlashes])
    }

    /// errno of the first line that could not be written; 0: all are out. Nothing is buffered.
    private static let lost = Locked<CInt>(0)

    /// The one place that writes to standard output. What is lost shows in `check`.
    package static func print(_ line: String) {
        guard !writeAll(line + "\n", to: STDOUT_FILENO) else { return }
        let code = errno
        lost.withLock { if $0 == 0 { $0 = code } }
    }

    /// - Throws: `.input` when something that was to be printed is lost, as on a full disk.
    package static func check() throws(CommandFailure) {
        let code = lost.withLock { $0 }
        guard code != 0 else { return }
        let reason = code == EAGAIN ? "the reader is blocked" : String(cString: strerror(code))
        throw CommandFailure(.input, "cannot write the output: \(reason)")
    }

    /// For a command that has a way of its own with lost output.
    ///
    /// - Returns: what `check` would throw; from now on it does not.
    package static func takeLoss() -> CommandFailure? {
        defer { lost.withLock { $0 = 0 } }
        do throws(CommandFailure) {
            try check()
            return nil
        } catch {
            return error
        }
    }

    /// Takes the places of standard streams that the caller has closed, so that no connection gets their numbers and
    /// our output. Writing to the substitute fails, as it should.
    package static func occupyStandardStreams() {
        for descriptor in STDIN_FILENO...STDERR_FILENO where fcntl(descriptor, F_GETFD) < 0 {
            _ = open("/dev/null", descriptor == STDOUT_FILENO ? O_RDONLY : O_RDWR)
        }
    }

    /// In columns; nil when standard output is no terminal, or one that does not know.
    package static var terminalWidth: Int? {
        var size = winsize()
        guard ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0 else { return nil }
        return Int(size.ws_col)
    }

    /// `5 s`, `12 min`, `3 h` or `4 days`.
    package static func duration(seconds: Int64) -> String {
        switch seconds {
        case ..<60: "\(seconds) s"
        case ..<3_600: "\(seconds / 60) min"
        case ..<172_800: "\(seconds / 3_600) h"
        default: "\(seconds / 86_400) days"
        }
    }

    /// The start of a list, for a message.
    package static func firstFew(_ items: [String]) -> String {
        items.prefix(5).joined(separator: ", ") + (items.count > 5 ? " and \(items.count - 5) more" : "")
    }

    /// A result in the form that the user wants.
    package static func show(_ value: some Encodable, asJSON: Bool, text: () -> String) throws {
        if asJSON {
            try json(value)
        } else {
            print(text())
        }
    }

    package static func note(_ message: String) { write("kmsctl: \(printable(message))\n") }

    /// For what a program that goes on would say again and again.
    package static func noteOnce(_ message: String) {
        guard noted.withLock({ $0.insert(message).inserted }) else { return }
        note(message)
    }

    private static let noted = Locked<Set<String>>([])

    package static func report(_ failure: CommandFailure, asJSON: Bool) {
        if asJSON {
            return report(
                failure: failure.message, name: failure.code.exit.command.name, code: failure.code.exit.command.status,
                remedy: failure.remedy, reason: failure.cause == .refusal(.nameTaken) ? "exists" : nil)
        }
        note(failure.message)
        if let remedy = advice(failure.remedy, after: failure.message) { write("        \(printable(remedy))\n") }
    }

    /// Wrong usage under --json; the text is ArgumentParser's.
    package static func report(usage message: String) { report(failure: message, name: "usage", code: 64) }

    /// An error under --json.
    package static func report(
        failure message: String, name: String, code: Int32, remedy: String? = nil, reason: String? = nil
    ) {
        struct Report: Encodable {
            struct Body: Encodable {
                var code: String
                var exit_code: Int32
                var message: String
                var remedy: String?
                /// Tells apart errors that share a code.
                var reason: String?
            }
            var error: Body
        }
        let body = Report.Body(code: name, exit_code: code, message: message, remedy: remedy, reason: reason)
        write(((try? encode(Report(error: body))) ?? message) + "\n")
    }

    /// What a server says must not move the cursor or change the colour of a terminal.
    package static func printable(_ text: String) -> String {
        guard text.unicodeScalars.contains(where: isControl) else { return text }
        return String(String.UnicodeScalarView(text.unicodeScalars.map { isControl($0) ? " " : $0 }))
    }

    /// The same JSON value, with escapes for the control characters that JSON allows in strings.
    package static func printable(json: String) -> String {
        let needsEscape = { (scalar: Unicode.Scalar) in scalar.value >= 0x7F && isControl(scalar) }
        guard json.unicodeScalars.contains(where: needsEscape) else { return json }
        return json.unicodeScalars.map { scalar in
            needsEscape(scalar) ? "\\u" + ("000" + String(scalar.value, radix: 16)).suffix(4) : String(scalar)
        }.joined()
    }

    package static func isControl(_ scalar: Unicode.Scalar) -> Bool {
        scalar.value < 0x20 || (0x7F...0x9F).contains(scalar.value) || (0x202A...0x202E).contains(scalar.value)
            || (0x2066...0x2069).contains(scalar.value)
    }

    /// To standard error.
    package static func write(_ text: String) {
        _ = writeAll(text, to: STDERR_FILENO)
    }

    // MARK: - Readers that do not read

    private struct Patience {
        /// Milliseconds to wait for a reader; -1: for ever.
        var limit: CInt = -1
        /// Lines that were not written.
        var dropped = 0
    }

    private static let patience = Locked(Patience())

    /// From now on a line that nobody makes room for within a second is dropped, and after it all others for which there
    /// is no room at once. For a program whose work is more than what it says.
    package static func dropWhatNobodyReads() { patience.withLock { $0.limit = 1_000 } }

    /// - Returns: how many lines were dropped since the last time; 0 as long as there is no room on standard output.
    package static func takeDropped() -> Int {
        patience.withLock { patience in
            guard patience.dropped > 0, hasRoom(STDOUT_FILENO, within: 0) else { return 0 }
            defer { patience.dropped = 0 }
            return patience.dropped
        }
    }

    /// false: see errno.
    private static func writeAll(_ text: String, to descriptor: CInt) -> Bool {
        patience.withLock { patience in
            var rest = Array(text.utf8)[...]
            while !rest.isEmpty {
                // A pipe that is ready has room for so much (POSIX), so that a write does not wait.
                let part = rest.prefix(Int(PIPE_BUF))
                guard patience.limit < 0 || hasRoom(descriptor, within: patience.dropped > 0 ? 0 : patience.limit)
                else {
                    patience.dropped += 1
                    errno = EAGAIN
                    return false
                }
                guard KMSSupport.writeAll(part, to: descriptor) else { return false }
                rest = rest.dropFirst(part.count)
            }
            return true
        }
    }

    /// Also when a write would fail at once.
    private static func hasRoom(_ descriptor: CInt, within milliseconds: CInt) -> Bool {
        let deadline = Deadline(milliseconds: Int(milliseconds))
        while true {
            var state = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
            let count = poll(&state, 1, CInt(clamping: deadline.remaining))
            if count >= 0 || errno != EINTR { return count != 0 }
        }
    }

    private static func encode(
        _ value: some Encodable,
        formatting: JSONEncoder.OutputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
    ) throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = formatting
        return printable(json: String(decoding: try encoder.encode(value), as: UTF8.self))
    }
}
