// SPDX-License-Identifier: Apache-2.0
internal import KMSSupport

/// The texts of a small XML document's elements that have no children. The module cannot link FoundationXML.
///
/// Attributes and namespace prefixes are ignored. A document with a DOCTYPE is refused.
struct XMLLeaves {
    static var maximumBytes: Int { 65_536 }
    private static var maximumDepth: Int { 8 }

    private var leaves: [(path: [String], text: Secret)] = []

    /// - Returns: nil if the document is malformed, too long or too deep.
    init?(_ document: [UInt8]) {
        guard document.count <= XMLLeaves.maximumBytes else { return nil }
        var rest = document[...]
        _ = rest.skip("\u{FEFF}")
        var open: [String] = []
        var isLeaf = false
        // Decoded text is never longer than its source, so the array does not move and leaves no copy of a secret.
        var text = [UInt8](repeating: 0, count: document.count)[...]
        var length = 0
        defer { text.withUnsafeMutableBytes { Secret.wipe($0) } }
        func add(_ bytes: some Sequence<UInt8>) {
            for byte in bytes where length < text.count {
                text[length] = byte
                length += 1
            }
        }
        while let byte = rest.first {
            var closed: String?
            if rest.skip("<?") {
                guard rest.take(until: "?>") != nil else { return nil }
            } else if rest.skip("<!--") {
                guard rest.take(until: "-->") != nil else { return nil }
            } else if rest.skip("<![CDATA[") {
                guard !open.isEmpty, let data = rest.take(until: "]]>") else { return nil }
                add(data)
            } else if rest.skip("</") {
                closed = rest.takeName()
                guard closed != nil, rest.skip(">") else { return nil }
            } else if rest.skip("<") {
                let isSecondRoot = open.isEmpty && !leaves.isEmpty
                guard !isSecondRoot, open.count < XMLLeaves.maximumDepth, let name = rest.takeName(),
                    rest.skipAttributes()
                else { return nil }
                open.append(name)
                (isLeaf, length) = (true, 0)
                if rest.skip("/") { closed = name }
                guard rest.skip(">") else { return nil }
            } else if !open.isEmpty, rest.skip("&") {
                guard let name = rest.take(until: ";"), let scalar = XMLLeaves.entity(name) else { return nil }
                add(String(scalar).utf8)
            } else {
                guard byte.isSpace || (byte > 0x20 && !open.isEmpty) else { return nil }
                add(CollectionOfOne(rest.removeFirst()))
            }
            guard let closed else { continue }
            guard closed == open.last else { return nil }
            if isLeaf {
                let path = open.map { String($0.split(separator: ":").last ?? "") }
                leaves.append((path, Secret(text[..<length].trimmed)))
            }
            open.removeLast()
            isLeaf = false
        }
        guard open.isEmpty, !leaves.isEmpty else { return nil }
    }

    /// The text without surrounding white space; nil unless exactly one element has this path.
    subscript(path: [String]) -> Secret? {
        let found = leaves.filter { $0.path == path }
        return found.count == 1 ? found.first?.text : nil
    }

    private static func entity(_ bytes: ArraySlice<UInt8>) -> Unicode.Scalar? {
        let name = String(decoding: bytes, as: UTF8.self)
        switch name {
        case "amp": return "&"
        case "lt": return "<"
        case "gt": return ">"
        case "quot": return "\""
        case "apos": return "'"
        default:
            let isHex = name.hasPrefix("#x")
            let digits = name.dropFirst(isHex ? 2 : 1)
            guard name.hasPrefix("#"), digits.first != "+", let value = UInt32(digits, radix: isHex ? 16 : 10),
                value > 0
            else { return nil }
            return Unicode.Scalar(value)
        }
    }
}

extension UInt8 {
    fileprivate var isSpace: Bool { self == 0x20 || self == 0x09 || self == 0x0A || self == 0x0D }
}

extension ArraySlice<UInt8> {
    fileprivate var trimmed: Self {
        var rest = drop(while: \.isSpace)
        while rest.last?.isSpace == true { rest.removeLast() }
        return rest
    }

    fileprivate mutating func skip(_ word: String) -> Bool {
        guard starts(with: word.utf8) else { return false }
        removeFirst(word.utf8.count)
        return true
    }

    /// Also removes `end`.
    fileprivate mutating func take(until end: String) -> Self? {
        let all = self
        while !isEmpty {
            let position = startIndex
            if skip(end) { return all[..<position] }
            removeFirst()
        }
        return nil
    }

    /// Also removes the white space after the name.
    fileprivate mutating func takeName() -> String? {
        let name = prefix { $0 > 0x20 && !"<>/=&!?\"'".utf8.contains($0) }
        self = dropFirst(name.count).drop(while: \.isSpace)
        return (1...128).contains(name.count) ? String(decoding: name, as: UTF8.self) : nil
    }

    fileprivate mutating func skipAttributes() -> Bool {
        while takeName() != nil {
            guard skip("=") else { return false }
            self = drop(while: \.isSpace)
            let quote = first == UInt8(ascii: "'") ? "'" : "\""
            guard skip(quote), take(until: quote) != nil else { return false }
            self = drop(while: \.isSpace)
        }
        return true
    }
}
