// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Glibc

/// The question before a change that cannot be undone.
package struct Confirmation {
    /// A verb that ends in "e", such as "delete".
    private let verb: String

    package init(verb: String) { self.verb = verb }

    package func requireTerminal() throws {
        guard isatty(STDIN_FILENO) != 1 else { return }
        throw ValidationError(
            "Nothing was \(verb)d: kmsctl cannot ask, because standard input is not a terminal. Use --yes to \(verb).")
    }

    package func ask(_ question: String) throws {
        Output.write("\(Output.printable(question)) [y/N] ")
        let answer = readLine()?.lowercased()
        guard answer == "y" || answer == "yes" else { throw CommandFailure(.refused, "nothing was \(verb)d") }
    }
}
