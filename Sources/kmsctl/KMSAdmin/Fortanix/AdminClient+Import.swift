import CommandSupport
import FortanixAPI
import KMSModel
import KMSTransport
import OpenSSLCrypto

/// New objects that come from files.
extension AdminClient {
    package func create(_ request: SobjectRequest) throws -> Sobject {
        try send(
            .put, "/crypto/v1/keys", body: request, doing: "importing \"\(request.name ?? "")\"", as: Sobject.self)
    }

    /// A key and its certificate: both, or none. The certificate comes first, because it is worth nothing without the key
    /// and can be taken back.
    package func create(_ key: SobjectRequest, with certificate: SobjectRequest) throws -> (
        key: Sobject, certificate: Sobject
    ) {
        let certificate = try create(certificate)
        do {
            return (try create(key), certificate)
        } catch var failure as CommandFailure {
            do {
                try erase(certificate.kid ?? "", doing: "rolling back the certificate import")
            } catch {
                failure.message +=
                    "; the certificate \"\(certificate.name ?? "")\" is in the KMS already, without its key"
            }
            throw failure
        }
    }

    /// The CKA_ID that the KMS stores with the key of a certificate, as its metadata has it. Programs find the key of a
    /// certificate by it. nil: there is none, and both have the one that is made of the public key.
    func storedID(ofKey info: [UInt8]) throws -> String? {
        let context = try ToolContext.get()
        guard let wanted = try? PublicKey(subjectPublicKeyInfo: info, in: context).subjectPublicKeyInfo() else {
            return nil
        }
        let stored = "{\"custom_attributes.\(PKCS11Metadata.id)\":{\"$exists\":true}}"
        // A KMS may not know this filter, and an app may not be allowed to list.
        let objects = try allowed { try all(Sobject.self, where: [("filter", stored)]) } ?? allowed { try all() } ?? []
        let keys = objects.filter { $0.objType.isAsymmetric && $0.pubKey.map(Array.init) == wanted }
        return (keys.first { !$0.publicOnly } ?? keys.first)?.customMetadata?[PKCS11Metadata.id]
    }

    /// nil: the KMS refuses it.
    private func allowed<Answer>(_ body: () throws -> Answer) throws -> Answer? {
        do {
            return try body()
        } catch let failure as CommandFailure where failure.isRefusal {
            return nil
        }
    }
}
