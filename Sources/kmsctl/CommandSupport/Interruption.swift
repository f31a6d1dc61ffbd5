// SPDX-License-Identifier: Apache-2.0
import Glibc

/// What a command says if Ctrl-C or SIGTERM ends it.
package enum Interruption {
    nonisolated(unsafe) private static var outcome: StaticString = ""
    nonisolated(unsafe) private static var deferred: CInt = 0

    /// Lets `body` finish before the signal takes effect. A second signal does not wait.
    package static func deferring<Result>(_ body: () throws -> Result) rethrows -> Result {
        deferred = 0
        let numbers = [SIGINT, SIGTERM]
        let handlers = numbers.map { number in
            handle(number) { received in
                Interruption.deferred = received
                signal(received, SIG_DFL)
            }
        }
        defer {
            for (number, handler) in zip(numbers, handlers) { signal(number, handler) }
            if deferred != 0 { raise(deferred) }
        }
        return try body()
    }

    /// The signal still ends the process, so that a shell's loop stops too.
    package static func explain(_ outcome: StaticString) {
        self.outcome = outcome
        for number in [SIGINT, SIGTERM] { _ = handle(number) { Interruption.end(by: $0) } }
    }

    /// Returns the earlier handler. An ignored signal stays ignored, as a shell wants it for a background job.
    private static func handle(_ number: CInt, with handler: sig_t) -> sig_t? {
        let earlier = signal(number, handler)
        if unsafeBitCast(earlier, to: Int.self) == unsafeBitCast(SIG_IGN, to: Int.self) { signal(number, SIG_IGN) }
        return earlier
    }

    private static func end(by number: CInt) {
        func print(_ text: StaticString) { _ = write(STDERR_FILENO, text.utf8Start, text.utf8CodeUnitCount) }
        print("\nkmsctl: ")
        print(outcome)
        print("\n")
        signal(number, SIG_DFL)
        raise(number)
    }
}
