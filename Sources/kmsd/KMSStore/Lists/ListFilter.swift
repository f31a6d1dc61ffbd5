internal import FortanixAPI
package import GRDB

/// The `filter` of a listing: a boolean expression over the attributes of what it lists, for example
/// `{"$and":[{"obj_type":{"$eq":"AES"}},{"key_size":{"$gte":256}}]}`.
///
/// It becomes an SQL condition of fixed parts, with everything that came from outside as a bound argument.
package struct ListFilter: Sendable {
    /// In bytes of UTF-8.
    package static var longestText: Int { 8_192 }
    /// Objects and lists within each other.
    package static var deepestNesting: Int { 8 }
    /// Comparisons, and values of one list.
    package static var mostConditions: Int { 64 }

    package let condition: String
    package let arguments: [DatabaseValue]
    /// Names of all that it looks at.
    package let fields: Set<String>

    /// - Throws: `KMSError` 400 that says which part is not understood.
    package static func ofObjects(_ text: String) throws(KMSError) -> ListFilter {
        try ListFilter(text, FilterField.object)
    }

    /// - Throws: as the others.
    package static func ofApps(_ text: String) throws(KMSError) -> ListFilter { try ListFilter(text, FilterField.app) }

    /// - Throws: as the others.
    package static func ofGroups(_ text: String) throws(KMSError) -> ListFilter {
        try ListFilter(text, FilterField.group)
    }

    /// - Throws: as the others.
    package static func ofUsers(_ text: String) throws(KMSError) -> ListFilter {
        try ListFilter(text, FilterField.user)
    }

    /// - Parameter fields: what the filter can look at.
    private init(_ text: String, _ fields: @escaping FilterField.Fields) throws(KMSError) {
        guard text.utf8.count <= ListFilter.longestText else {
            throw ListFilter.wrong("is longer than \(ListFilter.longestText) bytes")
        }
        guard ListFilter.nesting(text) <= ListFilter.deepestNesting else {
            throw ListFilter.wrong("is nested deeper than \(ListFilter.deepestNesting) levels")
        }
        do throws(JSONCheck.Fault) {
            try JSONCheck.check(Array(text.utf8).span)
        } catch {
            throw ListFilter.wrong(error.sentence)
        }
        guard let expression = try? StoredJSON.value(JSONValue.self, text) else {
            throw ListFilter.wrong("is not valid JSON")
        }
        var writer = Writer(fields: fields)
        condition = try writer.write(expression)
        arguments = writer.arguments
        self.fields = writer.names
    }

    /// What a statement needs behind its first condition.
    static func and(_ filter: ListFilter?) -> (sql: String, arguments: StatementArguments) {
        filter.map { (" AND " + $0.condition, StatementArguments($0.arguments)) } ?? ("", [])
    }

    static func wrong(_ sentence: String) -> KMSError { .badRequest("Query parameter \"filter\" \(sentence)") }

    /// Brackets open at the same time, before anything is parsed; those inside of strings count, too, which no filter
    /// of a sensible size minds.
    private static func nesting(_ text: String) -> Int {
        var depth = 0
        var deepest = 0
        for byte in text.utf8 {
            switch byte {
            case UInt8(ascii: "{"), UInt8(ascii: "["): depth += 1
            case UInt8(ascii: "}"), UInt8(ascii: "]"): depth -= 1
            default: break
            }
            deepest = max(deepest, depth)
        }
        return deepest
    }
}

/// Walks over the expression and collects the arguments in the order of their places.
private struct Writer {
    let fields: FilterField.Fields
    var arguments: [DatabaseValue] = []
    var names: Set<String> = []
    var conditions = 0

    mutating func write(_ expression: JSONValue) throws(KMSError) -> String {
        guard case .object(let members) = expression else {
            throw ListFilter.wrong("must be a JSON object, and so must the operands of $and, $or and $not")
        }
        guard !members.isEmpty else { throw ListFilter.wrong("has an empty object where a condition is expected") }
        var parts: [String] = []
        for (name, value) in members.sorted(by: { $0.key < $1.key }) {
            switch name {
            case "$and": parts.append(try combine(value, "AND", of: name))
            case "$or": parts.append(try combine(value, "OR", of: name))
            case "$not": parts.append("NOT \(try write(value))")
            default: parts.append(try compare(try fields(name), value))
            }
        }
        return "(" + parts.joined(separator: " AND ") + ")"
    }

    private mutating func combine(
        _ value: JSONValue, _ word: String, of name: String
    ) throws(KMSError) -> String {
        guard case .array(let items) = value, !items.isEmpty else {
            throw ListFilter.wrong("needs a list of conditions in \(name)")
        }
        var parts: [String] = []
        for item in items { parts.append(try write(item)) }
        return "(" + parts.joined(separator: " \(word) ") + ")"
    }

    private mutating func compare(_ field: FilterField, _ value: JSONValue) throws(KMSError) -> String {
        guard case .object(let operators) = value else {
            return try compare(field, .equal, value)
        }
        guard !operators.isEmpty else { throw ListFilter.wrong("has no operator for \(field.name)") }
        var parts: [String] = []
        for (name, operand) in operators.sorted(by: { $0.key < $1.key }) {
            guard let comparison = FilterField.Comparison(rawValue: name) else {
                let known = FilterField.Comparison.allCases.map(\.rawValue).joined(separator: " ")
                throw ListFilter.wrong("has an unknown operator \(name.prefix(64).quoted); known: \(known)")
            }
            parts.append(try compare(field, comparison, operand))
        }
        return "(" + parts.joined(separator: " AND ") + ")"
    }

    private mutating func compare(
        _ field: FilterField, _ comparison: FilterField.Comparison, _ operand: JSONValue
    ) throws(KMSError) -> String {
        names.insert(field.name)
        conditions += 1
        guard conditions <= ListFilter.mostConditions else {
            throw ListFilter.wrong("has more than \(ListFilter.mostConditions) comparisons")
        }
        let (condition, added) = try field.condition(comparison, operand)
        arguments += added
        return condition
    }
}
