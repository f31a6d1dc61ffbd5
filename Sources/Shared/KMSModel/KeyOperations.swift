/// What a key may be used for. Order means nothing.
package struct KeyOperations: Sendable, Hashable, ExpressibleByArrayLiteral {
    package var values: Set<KeyOperation>
    /// Names that a request had and we do not know: a server must not grant less than was asked for without a word.
    package let unknown: [String]

    package init(_ values: some Sequence<KeyOperation>, unknown: [String] = []) {
        self.values = Set(values)
        self.unknown = unknown
    }

    package init(arrayLiteral elements: KeyOperation...) { self.init(elements) }

    /// The same operations, whatever was skipped.
    package static func == (left: KeyOperations, right: KeyOperations) -> Bool { left.values == right.values }

    package func hash(into hasher: inout Hasher) { hasher.combine(values) }

    package func contains(_ operation: KeyOperation) -> Bool { values.contains(operation) }
}
