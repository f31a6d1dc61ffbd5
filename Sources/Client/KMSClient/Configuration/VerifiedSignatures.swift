/// Whether a signature that comes from the KMS is verified with the public key before the host gets it.
///
/// With elliptic curves, verifying costs more than signing. `make soak TEST=verification-cost` measures that.
package enum VerifiedSignatures: String, Sendable, CaseIterable {
    /// As `on`, but a paused TLS handshake is treated as with `rsa`, because its peer verifies.
    case auto
    case on
    /// RSA only: verifying costs little there, and a faulty RSA signature would give the private key away.
    case rsa
    case off
}
