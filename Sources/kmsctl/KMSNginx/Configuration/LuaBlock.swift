// SPDX-License-Identifier: Apache-2.0

/// Finds the end of a `*_by_lua_block` as lua-nginx-module does: braces count outside of strings and comments.
struct LuaBlock {
    private let bytes: [UInt8]
    /// For each kind of quote, the end of the last line in which it opened no string. This saves another search.
    private var unclosedUntil: [UInt8: Int] = [:]

    init(_ bytes: [UInt8]) { self.bytes = bytes }

    /// The offset after the closing brace, or nil if there is none.
    ///
    /// - Parameter start: the offset after the opening brace.
    mutating func end(from start: Int) -> Int? {
        var depth = 1
        var position = start
        while depth > 0 {
            guard position < bytes.count, let next = endOfToken(at: position) else { return nil }
            if has("{", at: position) { depth += 1 }
            if has("}", at: position) { depth -= 1 }
            position = next
        }
        return position
    }

    /// Every byte outside of strings and comments is a token. Returns nil if a long bracket is not closed.
    private mutating func endOfToken(at start: Int) -> Int? {
        let isComment = has("-", at: start) && has("-", at: start + 1)
        let bracket = isComment ? start + 2 : start
        if let length = lengthOfLongBracket("[", at: bracket) {
            let closing = (bracket + length..<bytes.count).first { lengthOfLongBracket("]", at: $0) == length }
            return closing.map { $0 + length }
        }
        if isComment { return bytes.endOfLine(from: start) }
        return has("\"", at: start) || has("'", at: start) ? endOfString(at: start) : start + 1
    }

    /// The length of `[[`, `[=[` and so on, if one starts here.
    private func lengthOfLongBracket(_ bracket: Unicode.Scalar, at start: Int) -> Int? {
        guard has(bracket, at: start) else { return nil }
        var end = start + 1
        while has("=", at: end) { end += 1 }
        return has(bracket, at: end) ? end + 1 - start : nil
    }

    /// Unlike Lua, the module continues no string in the next line. It ignores a quote that is not closed.
    private mutating func endOfString(at start: Int) -> Int {
        let quote = bytes[start]
        guard start >= unclosedUntil[quote] ?? 0 else { return start + 1 }
        var position = start + 1
        var isEscaped = false
        while position < bytes.count, !has("\n", at: position) {
            if bytes[position] == quote, !isEscaped { return position + 1 }
            isEscaped = !isEscaped && has("\\", at: position)
            position += 1
        }
        unclosedUntil[quote] = position
        return start + 1
    }

    private func has(_ character: Unicode.Scalar, at position: Int) -> Bool {
        position < bytes.count && Unicode.Scalar(bytes[position]) == character
    }
}
