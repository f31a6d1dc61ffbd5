package import KMSSupport

/// Identifies a credential of an app by the first eight bytes of its hash. A session keeps the tag of the credential that
/// opened it, and each request compares it with the app's.
package struct CredentialTag: Codable, Sendable, Equatable {
    private let bits: UInt64

    package init(_ hash: Secret) { bits = hash.withBytes { $0.prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) } } }
}
