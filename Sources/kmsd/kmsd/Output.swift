import Glibc
import KMSSupport

/// Text on the standard streams, written at once.
enum Output {
    static func line(_ text: String) { writeAll((text + "\n").utf8, to: STDOUT_FILENO) }

    static func complain(_ text: String) { writeAll("kmsd: \(text)\n".utf8, to: STDERR_FILENO) }

    /// A part of a line.
    static func report(_ text: String) { writeAll(text.utf8, to: STDERR_FILENO) }
}
