// SPDX-License-Identifier: Apache-2.0
import CommandSupport

/// The JSON object of a result, with the field `changed`.
struct Changed: Encodable {
    let result: any Encodable
    let changed: Bool

    func encode(to encoder: any Encoder) throws {
        try result.encode(to: encoder)
        try ["changed": changed].encode(to: encoder)
    }
}

extension Output {
    /// Shows the result of a command that can change something.
    static func show(_ value: some Encodable, changed: Bool, asJSON: Bool, text: () -> String) throws {
        try show(Changed(result: value, changed: changed), asJSON: asJSON, text: text)
    }
}
