import Glibc

/// How far a long command is, on standard error: a line that changes on a terminal; elsewhere, where somebody asks for it,
/// one line after the other.
final class ProgressLine {
    private let isTerminal = isatty(STDERR_FILENO) == 1
    private let isWanted: Bool
    /// Not before, so that people can read it and logs stay short.
    private var next = ContinuousClock.now
    private var isVisible = false

    /// - Parameter isWanted: also where standard error is no terminal.
    init(isWanted: Bool) { self.isWanted = isWanted }

    func show(_ text: String) {
        guard isTerminal || isWanted, .now >= next else { return }
        next = .now + .milliseconds(isTerminal ? 100 : 2_000)
        isVisible = isTerminal
        if isTerminal { Output.report("\r\u{1B}[K" + text) } else { Output.complain(text) }
    }

    /// Before another line, and at the end.
    func clear() {
        if isVisible { Output.report("\r\u{1B}[K") }
        isVisible = false
    }
}
