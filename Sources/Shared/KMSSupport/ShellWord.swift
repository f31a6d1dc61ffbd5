// SPDX-License-Identifier: Apache-2.0

extension String {
    /// Splits the text at spaces, and removes quotes and backslashes. Returns nil if a quote is not closed.
    package var shellWords: [String]? {
        var (words, word, quote, rest): ([String], String?, Character?, Substring) = ([], nil, nil, self[...])
        while let next = rest.popFirst() {
            if quote == nil, next.isWhitespace {
                if let word { words.append(word) }
                word = nil
                continue
            }
            if word == nil { word = "" }
            if next == quote || (quote == nil && "\"'".contains(next)) {
                quote = quote == nil ? next : nil
            } else {
                word?.append(next == "\\" && quote != "'" ? rest.popFirst() ?? next : next)
            }
        }
        return quote == nil ? words + [word].compactMap(\.self) : nil
    }

    /// The text as one argument of a shell command.
    package var shellWord: String {
        if allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-_./:@".contains($0)) }) { return self }
        return "'" + unicodeScalars.map { $0 == "'" ? "'\\''" : String($0) }.joined() + "'"
    }
}
