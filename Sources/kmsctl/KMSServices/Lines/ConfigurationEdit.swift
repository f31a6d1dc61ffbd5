// SPDX-License-Identifier: Apache-2.0

/// One change that the operator makes to a program's configuration.
package struct ConfigurationEdit: Encodable, Hashable {
    package enum Action: String, Encodable {
        /// The line with the number `line`, whose text is `old`, gives way to `lines`, or is followed by them.
        case replace, insert
        /// At the end of the file.
        case append
        /// `file` only describes the place.
        case add
        /// `lines` are commands.
        case run
    }

    package let action: Action
    package let file: String
    package private(set) var line: Int?
    package private(set) var old: String?
    package var lines: [String]

    init(_ action: Action, _ file: String, _ lines: [String]) {
        self.action = action
        self.file = file
        self.lines = lines
    }

    init(_ action: Action, at place: ProgramConfiguration.Line, _ lines: [String]) {
        self.init(action, place.file, lines)
        line = place.number
        old = place.text
    }

    var text: [String] {
        let name =
            old?.split { $0.isWhitespace || $0 == "=" }.first { $0 != "-o" && $0 != "{" }.map { " (\($0))" } ?? ""
        let count = old?.count(where: \.isNewline) ?? 0
        let place = line.map { count == 0 ? "line \($0)" : "lines \($0) to \($0 + count)" } ?? ""
        let head =
            switch action {
            case .replace where lines.isEmpty: "In \(file), delete \(place)\(name)."
            case .replace where lines.joined(separator: "\n") == old: "In \(file), keep \(place):"
            case .replace: "In \(file), replace \(place)\(name) with:"
            case .insert: "In \(file), add below \(place)\(name):"
            case .append: "At the end of \(file), add:"
            case .add: "In \(file):"
            case .run: "For the folder \(file), run:"
            }
        return ["  " + head] + lines.flatMap { $0.split(whereSeparator: \.isNewline) }.map { "    " + $0 }
    }
}
