/// A name as kmsd's audit log has it: in quotation marks, with `\"`, `\\` and `\u{…}` inside.
enum QuotedText {
    /// The first quoted name of a message, and what follows it.
    static func first(in message: Substring) -> (name: String, rest: Substring)? {
        guard let start = message.firstIndex(of: "\"") else { return nil }
        var name = ""
        var rest = message[message.index(after: start)...]
        while let character = rest.popFirst() {
            switch character {
            case "\"": return (name, rest)
            case "\\": name += escaped(&rest)
            default: name.append(character)
            }
        }
        return nil
    }

    private static func escaped(_ rest: inout Substring) -> String {
        guard rest.hasPrefix("u{"), let end = rest.firstIndex(of: "}"),
            let scalar = UInt32(rest[..<end].dropFirst(2), radix: 16).flatMap(Unicode.Scalar.init)
        else { return rest.popFirst().map(String.init) ?? "" }
        rest = rest[rest.index(after: end)...]
        return String(Character(scalar))
    }
}
