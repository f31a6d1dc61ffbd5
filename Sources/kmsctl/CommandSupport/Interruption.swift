// SPDX-License-Identifier: Apache-2.0
import Glibc

/// What a command says if Ctrl-C or SIGTERM ends it.
package enum Interruption {
    nonisolated(unsafe) private static var outcome: StaticString = ""

    /// The signal still ends the process, so that a shell's loop stops too.
    package static func explain(_ outcome: StaticString) {
        self.outcome = outcome
        for number in [SIGINT, SIGTERM] {
            let earlier = signal(number) { Interruption.end(by: $0) }
            // A shell ignores SIGINT for a background job.
            if unsafeBitCast(earlier, to: Int.self) == unsafeBitCast(SIG_IGN, to: Int.self) { signal(number, SIG_IGN) }
        }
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
