package import FortanixAPI
internal import FoundationEssentials

/// The fields of an object at one moment. Two snapshots yield the part of an audit message that says what changed:
///
///     : enabled from true to false; name from 'a' to 'b'; client_configurations changed
///
/// Text is in single quotes and never contains a double quote. Readers of the log take what is in double quotes for the
/// name of an actor or object, and find the verb by it.
package struct AuditSnapshot: Sendable {
    private var fields: [[String]: JSONValue] = [:]

    /// Fields that can hold a secret. The record only says that they changed.
    private static var concealed: [[String]] { [["client_configurations"], ["source", "code"]] }
    /// Key material, and fields that change as a side effect.
    private static var ignored: [[String]] {
        [
            ["value"], ["pub_key"], ["transient_key"], ["lastupdated_at"], ["lastused_at"],
            ["scheduled_deletion", "was_enabled"], ["scheduled_deletion", "keeps_object"],
            ["scheduled_deletion", "previous"],
            ["approval_policy", "quorum", "require_2fa"], ["approval_policy", "quorum", "require_password"],
        ]
    }

    // Lengths in bytes at which a text, a list and the changes are cut. The result stays below 8 KiB.
    private static var maxText: Int { 256 }
    private static var maxList: Int { 1024 }
    private static var maxChanges: Int { 4096 }

    /// - Parameters:
    ///   - object: the object as the API shows it.
    ///   - extra: fields to add or replace; nil leaves a field out.
    package init(_ object: some Encodable, extra: [String: JSONValue?] = [:]) throws {
        var top = try JSONDecoder().decode([String: JSONValue].self, from: JSONEncoder().encode(object))
        for (name, value) in extra { top[name] = value }
        add(.object(top), at: [])
    }

    private mutating func add(_ value: JSONValue, at path: [String]) {
        guard !AuditSnapshot.ignored.contains(path) else { return }
        if case .object(let members) = value, !AuditSnapshot.concealed.contains(path) {
            for (name, member) in members { add(member, at: path + [name]) }
        } else {
            fields[path] = value
        }
    }

    /// The end of an audit message; empty if nothing changed.
    package func changes(since old: AuditSnapshot) throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        let paths = try Set(fields.keys).union(old.fields.keys)
            .filter { try encoder.encode(fields[$0] ?? .null) != encoder.encode(old.fields[$0] ?? .null) }
            .sorted(by: AuditSnapshot.isListedBefore)
        var text = ""
        for (index, path) in paths.enumerated() {
            guard text.utf8.count < AuditSnapshot.maxChanges else { return text + "; and \(paths.count - index) more" }
            text += index == 0 ? ": " : "; "
            text += path.map(AuditSnapshot.name).joined(separator: ".")
            if AuditSnapshot.concealed.contains(path) {
                text += " changed"
            } else {
                text += " from \(AuditSnapshot.show(old.fields[path])) to \(AuditSnapshot.show(fields[path]))"
            }
        }
        return text
    }

    /// Plain fields come first and metadata last, so that padding cannot push a change of permissions out of the record.
    private static func isListedBefore(_ one: [String], _ other: [String]) -> Bool {
        func rank(_ path: [String]) -> Int { path.first == "custom_metadata" ? 2 : path.count > 1 ? 1 : 0 }
        return rank(one) == rank(other) ? one.lexicographicallyPrecedes(other) : rank(one) < rank(other)
    }

    // MARK: Formatting

    private static func name(_ name: String) -> String {
        let isPlain = name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_" || $0 == "-") }
        return isPlain && (1...64).contains(name.utf8.count) ? name : quote(name)
    }

    private static func show(_ value: JSONValue?, room: Int = maxList) -> String {
        switch value ?? .null {
        case .null: "none"
        case .flag(let flag): "\(flag)"
        case .integer(let integer): "\(integer)"
        case .number(let number): "\(number)"
        case .text(let text): quote(text)
        case .array(let items): "[" + list(items.map { ("", $0) }, room: room) + "]"
        case .object(let members):
            "{" + list(members.sorted { $0.key < $1.key }.map { (name($0.key) + " ", $0.value) }, room: room) + "}"
        }
    }

    private static func list(_ items: [(label: String, value: JSONValue)], room: Int) -> String {
        var text = ""
        for (index, item) in items.enumerated() {
            if index > 0 { text += ", " }
            guard text.utf8.count < room else { return text + "and \(items.count - index) more" }
            text += item.label
            text += show(item.value, room: room - text.utf8.count)
        }
        return text
    }

    /// An ellipsis after the closing quote marks a text that was cut.
    private static func quote(_ text: String) -> String {
        var quoted = "'"
        for scalar in text.unicodeScalars {
            guard quoted.utf8.count <= maxText else { return quoted + "'…" }
            if scalar == "\"" || FieldRules.isDeceptive(scalar) {
                quoted += "\\u{" + String(scalar.value, radix: 16) + "}"
            } else {
                if scalar == "'" || scalar == "\\" { quoted += "\\" }
                quoted.unicodeScalars.append(scalar)
            }
        }
        return quoted + "'"
    }
}
