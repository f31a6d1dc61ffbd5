/// A record that many hold at a time. To hand it on costs one reference count instead of one for each of its texts, and
/// those of a record that all event loops use are what they wait for each other for.
///
/// Public and inlinable, because each signature reads one from another target: see `Locked`.
@dynamicMemberLookup
public final class Shared<Value: Sendable>: Sendable {
    public let value: Value

    @inlinable public init(_ value: Value) { self.value = value }

    @inlinable public subscript<Field>(dynamicMember field: KeyPath<Value, Field>) -> Field { value[keyPath: field] }
}

extension Shared: Equatable where Value: Equatable {
    @inlinable public static func == (one: Shared, other: Shared) -> Bool { one === other || one.value == other.value }
}
