// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import KMSBackend
internal import KMSModel

/// The intermediates that are stored with a certificate, as read-only objects of the token.
enum FortanixIssuers {
    static func descriptions(of leaf: KeyDescription, metadata: [String: String]?) -> [KeyDescription] {
        guard leaf.type == .certificate else { return [] }
        return zip(1..., ChainMetadata.issuers(in: metadata) ?? []).map { number, der in
            var issuer = KeyDescription(
                id: KeyID("\(leaf.id.text)/\(number)"), name: IssuerLabel.text(number, of: leaf.name),
                type: .certificate,
                operations: [])
            (issuer.value, issuer.isEnabled, issuer.state) = (der, leaf.isEnabled, leaf.state)
            (issuer.isManageable, issuer.isChangeable) = (false, false)
            // The default CKA_ID would pair it with the CA's key. Java rejects a key with two certificates.
            issuer.attributes["id"] = Array(issuer.id.text.utf8)
            return issuer
        }
    }

    /// The leaf's ID, if this is the ID of an intermediate.
    static func leaf(of id: KeyID) -> KeyID? {
        guard id.kind == .stored, let slash = id.text.lastIndex(of: "/"), UInt8(id.text[slash...].dropFirst()) != nil
        else { return nil }
        return KeyID(String(id.text[..<slash]))
    }
}
