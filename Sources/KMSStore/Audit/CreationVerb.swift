package import FortanixAPI

/// The audit message of a new object, as in `App "web" generated "key" (AES)`.
///
/// A stored record has no other sign of a creation, so this text is a storage format. Only this type writes and parses it.
package enum CreationVerb: String, CaseIterable {
    case generated, imported, derived
    case agreed = "agreed on"
    case unwrapped, persisted, copied, rotated

    package func message(by actor: Principal, of object: Sobject) -> String {
        "\(actor.name) \(rawValue) \(object.quotedLabel) (\(object.objType.rawValue))"
    }

    /// Reads the verb after the actor's quoted name. The same words inside a name or value are ignored.
    init?(message: String) {
        let rest = message.utf8.afterQuotedName
        guard let verb = Self.allCases.first(where: { rest.starts(with: " \($0.rawValue) \"".utf8) }) else {
            return nil
        }
        self = verb
    }
}
