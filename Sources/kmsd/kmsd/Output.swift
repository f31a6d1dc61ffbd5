import Glibc
import KMSSupport

/// Text on the standard streams, written at once.
enum Output {
    static func line(_ text: String) { writeAll((text + "\n").utf8, to: STDOUT_FILENO) }

    static func complain(_ text: String) { writeAll("kmsd: \(text)\n".utf8, to: STDERR_FILENO) }

    /// For each command that takes access away.
    static func noteThatRestoreUndoesThis() { line("back up:        a restore of an older backup would undo this") }

    /// A part of a line.
    static func report(_ text: String) { writeAll(text.utf8, to: STDERR_FILENO) }
}
