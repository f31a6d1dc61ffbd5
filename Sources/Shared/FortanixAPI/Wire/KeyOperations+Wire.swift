package import KMSModel

/// `key_ops`: values that we do not know are skipped when read.
extension KeyOperations: Codable {
    package init(from decoder: any Decoder) throws {
        var container = try decoder.unkeyedContainer()
        var values: [KeyOperation] = []
        var unknown: [String] = []
        while !container.isAtEnd {
            let text = try container.decode(String.self)
            if let value = KeyOperation(wire: text) { values.append(value) } else { unknown.append(text) }
        }
        self.init(values, unknown: unknown)
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.unkeyedContainer()
        for value in KeyOperation.allCases where values.contains(value) { try container.encode(value.rawValue) }
    }
}
