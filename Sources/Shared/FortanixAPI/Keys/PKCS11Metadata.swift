internal import KMSModel

/// Fields of `custom_metadata` that hold attributes of PKCS#11.
package enum PKCS11Metadata {
    /// CKA_ID, in percent coding.
    package static var id: String { "pkcs11-id" }
    /// A CKA_LABEL that differs from the object's name.
    package static var label: String { "pkcs11-label" }
    /// The label of a pair's public key, where it differs from the private one's.
    package static var publicLabel: String { "pkcs11-public-label" }
    /// Marks a pair whose public key a program has destroyed.
    package static var hiddenPublicKey: String { "pkcs11-public-hidden" }
    /// kmsd's response header for a list of keys. It says that searches cover the IDs which follow from public keys, and
    /// that only the last page is short.
    package static var defaultIDsHeader: String { "pkcs11-default-ids" }
}

extension Sobject {
    package var isPrivateOrSecretKey: Bool {
        state != .destroyed && (objType.category == .secretKey || objType.isAsymmetric && !publicOnly)
    }

    /// The CKA_ID that a program or a user has given a private or secret key.
    package var chosenID: [UInt8]? {
        guard isPrivateOrSecretKey, let id = customMetadata?[PKCS11Metadata.id].flatMap(PercentCoding.decode) else {
            return nil
        }
        return id.isEmpty ? nil : id
    }

    /// The metadata for a successor with another key. An ID names one key for ever, because data and certificates are
    /// bound to it.
    package var metadataWithoutID: [String: String]? {
        customMetadata?.filter { $0.key != PKCS11Metadata.id && $0.key != "pkcs11-public-id" }
    }
}
