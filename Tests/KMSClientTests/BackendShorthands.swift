// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import Testing

/// Bytes whose Base64 differs between the standard and the URL alphabet.
func filler(_ count: Int) -> [UInt8] { [UInt8](repeating: 0xFB, count: count) }

extension Backend {
    var admin: any KeyAdministration { get throws { try #require(administration) } }

    func logIn(_ pin: String = "") throws { try authenticate(Secret(pin), deadline: soon) }

    /// Without `input`, it signs `filler` of the hash's length, or of 64 bytes.
    func signature(_ algorithm: SigningAlgorithm, by key: String, over input: [UInt8]? = nil) throws -> [UInt8] {
        let input = input ?? filler(algorithm.hash?.length ?? 64)
        return try sign(SignatureRequest(input, .standard(algorithm), key: KeyID(key)), deadline: soon)
    }

    func plaintext(_ padding: RSAPadding, label: [UInt8] = [], by key: String) throws -> String {
        try decrypt(Ciphertext([1, 2, 3]), with: .rsa(padding, label: label), key: KeyID(key), deadline: soon).text
    }

    /// Each object as `ID=NAME`.
    func objects(named name: String) throws -> [String] { try keys(named: name, deadline: soon).map(\.summary) }

    func objects(matching query: KeyQuery = KeyQuery()) throws -> [String] {
        try listKeys(matching: query, page: nil, deadline: soon).keys.map(\.summary)
    }

    /// The names on all pages.
    func names(pageSize: Int? = nil) throws -> [String] {
        var names: [String] = []
        var next: PageToken?
        repeat {
            let page = try #require(try keyNames?.listNames(page: next, size: pageSize, deadline: soon))
            names += page.keys.keys.sorted()
            next = page.next
        } while next != nil
        return names
    }

    func key(withID id: String) throws -> KeyDescription { try describe(KeyID(id), deadline: soon) }

    func generated(_ key: KeySpecification) throws -> String { try generate(key, deadline: soon).summary }

    func imported(_ key: KeySpecification, _ value: Secret) throws -> String {
        try importKey(key, value: value, deadline: soon).summary
    }
}

extension KeyDescription {
    var summary: String { "\(id.text)=\(name)" }
}

extension KeySpecification {
    static func ec(_ curve: EllipticCurve = .nistP256, _ operations: KeyOperations = [.sign]) -> KeySpecification {
        KeySpecification(name: "web", type: .ec, operations: operations).with(\.curve, curve)
    }

    static func sized(_ type: ObjectType, _ bits: Int, _ operations: KeyOperations = [.sign]) -> KeySpecification {
        KeySpecification(name: "web", type: type, operations: operations).with(\.bits, bits)
    }

    func with<Value>(_ property: WritableKeyPath<KeySpecification, Value>, _ value: Value) -> KeySpecification {
        var copy = self
        copy[keyPath: property] = value
        return copy
    }
}

extension Configuration.Slot {
    /// What the slot's transport is told about its kind of KMS. It opens no connection.
    var transportRules: TransportOptions {
        get throws {
            let options = Mirror(reflecting: try Connection(self).transport).descendant("options")
            return try #require(options as? TransportOptions)
        }
    }

    /// The documents for the server `web` of the group `g`, by name.
    var documents: [String: String] {
        Dictionary(uniqueKeysWithValues: accessDocuments(server: "web", group: "g").map { ($0.name, $0.content) })
    }
}

/// Records each part that the text lacks.
func expectText(_ text: String?, has parts: String..., at place: SourceLocation = #_sourceLocation) {
    for part in parts where text?.contains(part) != true {
        Issue.record("\(text ?? "nothing") lacks \(part)", sourceLocation: place)
    }
}
