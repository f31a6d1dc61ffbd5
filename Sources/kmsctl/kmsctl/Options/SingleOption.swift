// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport

extension ParsableCommand {
    /// The parser keeps only the last value of a repeated option.
    static func refuseRepeated(_ option: String, remedy: String) throws {
        let words = Environment.arguments.prefix { $0 != "--" }
        guard words.count(where: { $0 == option || $0.hasPrefix(option + "=") }) > 1 else { return }
        throw ValidationError("\(option) can be given only once. \(remedy)")
    }
}
