import Glibc
import KMSSupport

/// Says what takes so long, from the first second on: a counting line on a terminal, one line elsewhere.
package enum Progress {
    private enum State { case waiting, shown, over }

    /// Counts the items, from the first second on. Without a terminal, it prints a line every five seconds.
    package static func each<Item>(_ items: [Item], _ what: String, _ body: (Item) throws -> Void) rethrows {
        let isTerminal = isatty(STDERR_FILENO) == 1
        var next = Deadline(milliseconds: 1_000)
        defer { if isTerminal { Output.write("\u{1B}[K") } }
        for (index, item) in items.enumerated() {
            if next.isOver {
                Output.write("kmsctl: \(what): \(index) of \(items.count)" + (isTerminal ? "\u{1B}[K\r" : "\n"))
                next = Deadline(milliseconds: isTerminal ? 200 : 5_000)
            }
            try body(item)
        }
    }

    package static func during<Result, Failure: Error>(
        _ what: String, isShown: Bool, _ body: () throws(Failure) -> Result
    ) throws(Failure) -> Result {
        let isTerminal = isatty(STDERR_FILENO) == 1
        guard isShown || isTerminal else { return try body() }
        let state = Locked(State.waiting)
        let start = Deadline.now
        Task.detached {
            while true {
                try? await Task.sleep(for: .seconds(1))
                let seconds = (Deadline.now - start) / 1_000_000_000
                let goesOn = state.withLock { state in
                    guard state != .over else { return false }
                    state = .shown
                    Output.write(isTerminal ? "\r\(what) … \(seconds) s" : "kmsctl: \(what) is still in progress\n")
                    return isTerminal
                }
                if !goesOn { return }
            }
        }
        defer {
            state.withLock { state in
                if state == .shown, isTerminal { Output.write("\r\u{1B}[K") }
                state = .over
            }
        }
        return try body()
    }
}
