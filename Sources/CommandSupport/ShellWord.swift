// SPDX-License-Identifier: Apache-2.0

extension String {
    /// The text as one argument of a shell command.
    package var shellWord: String {
        if allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-_./:@".contains($0)) }) { return self }
        return "'" + unicodeScalars.map { $0 == "'" ? "'\\''" : String($0) }.joined() + "'"
    }
}
