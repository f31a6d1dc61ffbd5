// SPDX-License-Identifier: Apache-2.0
import ArgumentParser

/// A command that can be run, such as `site add`.
struct CommandName {
    let words: [String]
    let abstract: String

    var text: String { words.joined(separator: " ") }

    static var all: [CommandName] { below(KMSCtl.self, []) }

    private static func below(_ command: any ParsableCommand.Type, _ words: [String]) -> [CommandName] {
        let configuration = command.configuration
        guard !configuration.subcommands.isEmpty else {
            return [CommandName(words: words, abstract: configuration.abstract)]
        }
        return configuration.subcommands.flatMap { below($0, words + [$0._commandName]) }
    }
}
