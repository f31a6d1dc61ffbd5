package import KMSModel

// The API's spelling of the vocabulary is that of its raw values.
extension CipherMode: WireEnum {}
extension EllipticCurve: WireEnum {}
extension HashAlgorithm: WireEnum {}
extension KeyOperation: WireEnum {}
extension ObjectState: WireEnum {}

extension ObjectType: WireEnum {
    /// A type that a newer KMS knows and we do not is `other`, so that one such object does not spoil a listing.
    package init(from decoder: any Decoder) throws {
        self = ObjectType(wire: try decoder.singleValueContainer().decode(String.self)) ?? .other
    }
}
