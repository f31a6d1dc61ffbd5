internal import GRDB
internal import Glibc

/// The SQL function with which lists are searched: whether a text has another one in it, in any case of letters.
///
/// SQLite's own functions know the cases of ASCII letters only, and LIKE takes signs of the text for wildcards.
enum ContainedText {
    static var name: String { "contains_text" }

    /// The second argument has to be the `key` of what is searched for.
    static var function: DatabaseFunction {
        DatabaseFunction(name, argumentCount: 2, pure: true) { values in
            guard let text = String.fromDatabaseValue(values[0]), let key = String.fromDatabaseValue(values[1]) else {
                return false
            }
            return ContainedText.isIn(ContainedText.key(of: text), key)
        }
    }

    static func key(of text: String) -> String { text.lowercased() }

    /// Whole characters count, however they are written: an accent does not make another letter of the one before it.
    private static func isIn(_ text: String, _ key: String) -> Bool {
        guard !key.isEmpty else { return true }
        guard text.utf8.allSatisfy({ $0 < 0x80 }) else { return text.contains(key) }
        // JSON with a null character is refused, so neither has one.
        return text.withCString { text in key.withCString { key in strstr(text, key) != nil } }
    }
}
