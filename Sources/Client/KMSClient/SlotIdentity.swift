// SPDX-License-Identifier: Apache-2.0
internal import KMSModel
internal import KMSSupport
package import OpenSSLCrypto

/// What decides on this machine which keys a slot sees. If it is unchanged, a missing key was removed at the KMS.
package struct SlotIdentity: Sendable {
    private let backend: String
    private let settings: String

    package init(of slot: Configuration.Slot, in configuration: Configuration) {
        let names = ConfigurationKeys.slot.filter { $0.backend != nil || $0.group == .client }.map(\.name)
        let values = configuration.values.filter { $0.slot == slot.label && names.contains($0.key) }.map(\.text)
        backend = slot.backend
        settings = ([slot.backend] + slot.endpoints + values + slot.keys + [""]).joined(separator: "\n")
    }

    /// The SHA-256 digest of the settings and the credential's principal, or else the whole credential.
    package func digest(with credential: RenewedCredential, in context: LibraryContext) throws(CryptoError) -> [UInt8] {
        let principal = credential.identifier(for: BackendTable.kind(backend))
        let digest = try Digest(.sha256, in: context)
        try Secret(joining: [Secret(settings), principal]).withBytes { bytes throws(CryptoError) in
            try digest.update(bytes)
        }
        return try digest.finish()
    }
}
