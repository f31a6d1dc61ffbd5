package import FortanixAPI

extension StringProtocol {
    /// In quotation marks, for messages: what is inside cannot be taken for what is around it.
    package var quoted: String {
        if utf8.allSatisfy({ (0x20..<0x7F).contains($0) && $0 != UInt8(ascii: "\"") && $0 != UInt8(ascii: "\\") }) {
            return "\"" + self + "\""
        }
        var text = "\""
        for scalar in unicodeScalars {
            if scalar == "\"" || scalar == "\\" {
                text += "\\"
                text.unicodeScalars.append(scalar)
            } else if FieldRules.isDeceptive(scalar) {
                text += "\\u{" + String(scalar.value, radix: 16) + "}"
            } else {
                text.unicodeScalars.append(scalar)
            }
        }
        return text + "\""
    }
}

extension Sobject {
    /// For messages.
    package var quotedLabel: String { (name ?? kid).map(\.quoted) ?? "a transient key" }
}

extension Collection<UInt8> {
    /// The rest of a message after its first quoted name.
    var afterQuotedName: SubSequence {
        var rest: SubSequence = drop { $0 != UInt8(ascii: "\"") }.dropFirst()
        while let byte = rest.popFirst(), byte != UInt8(ascii: "\"") {
            if byte == UInt8(ascii: "\\") { rest = rest.dropFirst() }
        }
        return rest
    }
}
