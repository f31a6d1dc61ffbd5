internal import FortanixAPI
internal import GRDB
internal import KMSModel

/// One attribute that a `filter` can look at: where it is in the database and which values it has.
struct FilterField: Sendable {
    /// Finds a field by its name.
    typealias Fields = @Sendable (_ name: String) throws(KMSError) -> FilterField

    enum Comparison: String, CaseIterable {
        case equal = "$eq"
        case notEqual = "$ne"
        case less = "$lt"
        case lessOrEqual = "$lte"
        case greater = "$gt"
        case greaterOrEqual = "$gte"
        case oneOf = "$in"
        case noneOf = "$nin"
        case any = "$any"
        case all = "$all"
        case exists = "$exists"
        case search = "$text"
    }

    enum Kind: Sendable {
        case text
        case number
        case flag
        /// Stored as the API has it.
        case time
        /// Stored as seconds since 1970.
        case seconds
        /// A word of an enumeration, in any case of letters; nil: there is no such word.
        case word(@Sendable (String) -> String?)
        /// A set of words.
        case words(@Sendable (String) -> String?)
    }

    let name: String
    private let expression: String
    private let kind: Kind
    /// Arguments of `expression` itself.
    private let own: [DatabaseValue]

    /// - Parameter expression: SQL, with `own` as its arguments.
    init(_ name: String, _ expression: String, _ kind: Kind, own: [DatabaseValue] = []) {
        self.name = name
        self.expression = expression
        self.kind = kind
        self.own = own
    }

    /// Every condition is true or false and never SQL's unknown, so that `NOT` means what it says for objects that
    /// lack the attribute.
    func condition(
        _ comparison: Comparison, _ operand: JSONValue
    ) throws(KMSError) -> (String, [DatabaseValue]) {
        if case .words = kind { return try setCondition(comparison, operand) }
        switch comparison {
        case .equal: return ("\(expression) IS ?", own + [try value(operand)])
        case .notEqual: return ("\(expression) IS NOT ?", own + [try value(operand)])
        case .less: return try order("<", operand)
        case .lessOrEqual: return try order("<=", operand)
        case .greater: return try order(">", operand)
        case .greaterOrEqual: return try order(">=", operand)
        case .oneOf:
            let values = try list(operand)
            return ("ifnull(\(expression) IN (\(places(values.count))), 0)", own + values)
        case .noneOf:
            let values = try list(operand)
            return ("NOT ifnull(\(expression) IN (\(places(values.count))), 0)", own + values)
        case .exists:
            guard case .flag(let wanted) = operand else { throw unfit(comparison, "true or false") }
            return ("\(expression) IS \(wanted ? "NOT NULL" : "NULL")", own)
        case .search: return ("\(ContainedText.name)(\(expression), ?)", own + [try searched(operand)])
        case .any, .all:
            throw ListFilter.wrong("cannot use \(comparison.rawValue) with \(name), which has one value")
        }
    }

    /// `{"$search":"shop"}`
    private func searched(_ operand: JSONValue) throws(KMSError) -> DatabaseValue {
        guard case .text = kind else {
            throw ListFilter.wrong("cannot use $text with \(name), which is not a text field")
        }
        guard case .object(let members) = operand, members.count == 1, case .text(let text)? = members["$search"] else {
            throw unfit(.search, #"{"$search":"…"}"#)
        }
        return ContainedText.key(of: text).databaseValue
    }

    private func setCondition(
        _ comparison: Comparison, _ operand: JSONValue
    ) throws(KMSError) -> (String, [DatabaseValue]) {
        switch comparison {
        case .equal: return ("? IN (\(expression))", [try value(operand)])
        case .notEqual: return ("? NOT IN (\(expression))", [try value(operand)])
        case .oneOf, .any, .noneOf:
            let values = try list(operand)
            let found = values.map { _ in "? IN (\(expression))" }.joined(separator: " OR ")
            return (comparison == .noneOf ? "NOT (\(found))" : "(\(found))", values)
        case .all:
            let values = try list(operand)
            return ("(" + values.map { _ in "? IN (\(expression))" }.joined(separator: " AND ") + ")", values)
        case .less, .lessOrEqual, .greater, .greaterOrEqual, .exists, .search:
            throw ListFilter.wrong("cannot use \(comparison.rawValue) with \(name), which is a set")
        }
    }

    private func order(_ sign: String, _ operand: JSONValue) throws(KMSError) -> (String, [DatabaseValue]) {
        if case .flag = kind { throw ListFilter.wrong("cannot order by \(name), which is true or false") }
        return ("ifnull(\(expression) \(sign) ?, 0)", own + [try value(operand)])
    }

    private func list(_ operand: JSONValue) throws(KMSError) -> [DatabaseValue] {
        guard case .array(let items) = operand, !items.isEmpty, items.count <= ListFilter.mostConditions else {
            throw ListFilter.wrong("needs a list of 1 to \(ListFilter.mostConditions) values for \(name)")
        }
        var values: [DatabaseValue] = []
        for item in items { values.append(try value(item)) }
        return values
    }

    private func places(_ count: Int) -> String { [String](repeating: "?", count: count).joined(separator: ", ") }

    private func value(_ operand: JSONValue) throws(KMSError) -> DatabaseValue {
        switch (kind, operand) {
        case (.text, .text(let text)): return text.databaseValue
        case (.number, .integer(let number)): return number.databaseValue
        case (.flag, .flag(let flag)): return (flag ? 1 : 0).databaseValue
        case (.time, .integer), (.time, .text):
            // Text of a fixed width, whose order is that of time.
            if let time = try time(operand) { return time.description.databaseValue }
        case (.seconds, .integer), (.seconds, .text):
            if let time = try time(operand) { return time.seconds.databaseValue }
        case (.word(let known), .text(let text)), (.words(let known), .text(let text)):
            guard let word = known(text) else {
                throw ListFilter.wrong("has an unknown value \(text.prefix(64).quoted) for \(name)")
            }
            return word.databaseValue
        default: break
        }
        throw ListFilter.wrong("has a value of the wrong type for \(name): \(expected) is needed")
    }

    private func time(_ operand: JSONValue) throws(KMSError) -> Timestamp? {
        if case .text(let text) = operand { return Timestamp(text) }
        guard case .integer(let seconds) = operand, (0...253_402_300_799).contains(seconds) else {
            throw ListFilter.wrong("has a time for \(name) that is out of range; use seconds since 1970")
        }
        return Timestamp(seconds: Int64(seconds))
    }

    private var expected: String {
        switch kind {
        case .text, .word, .words: "a string"
        case .number: "a whole number"
        case .flag: "true or false"
        case .time, .seconds: "seconds since 1970 or a time like 20260102T030405Z"
        }
    }

    private func unfit(_ comparison: Comparison, _ wanted: String) -> KMSError {
        ListFilter.wrong("needs \(wanted) for \(comparison.rawValue)")
    }
}
