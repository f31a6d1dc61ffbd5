// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSChains
import KMSClient
import KMSModel
import KMSTransport

/// In kmsd and Fortanix DSM, a certificate is an object of its own, and a rotation links the new object to the old one.
extension AdminClient {
    package static func certificateName(ofKey name: String) -> String { name + "-cert" }

    package func certificateName(ofKey name: String) -> String? { Self.certificateName(ofKey: name) }

    package func store(certificate: SobjectRequest, replacing: Bool) throws -> Sobject {
        var request = certificate
        let name = request.name ?? ""
        var metadata = request.customMetadata ?? [:]
        if metadata[PKCS11Metadata.id] == nil {
            let chain = try CertificateChain(value: request.value, metadata: nil)
            metadata[PKCS11Metadata.id] = try storedID(ofKey: chain.publicKeyInfo)
        }
        guard replacing, let old = try existing(name) else {
            request.customMetadata = metadata.isEmpty ? nil : metadata
            return try create(request)
        }
        guard old.objType == .certificate else {
            throw CommandFailure(
                .refused, "\"\(name)\" is not a certificate, and was not replaced", remedy: "Choose another name.")
        }
        let kept = old.customMetadata?.filter { entry in
            entry.key != PKCS11Metadata.id && !ChainMetadata.isField(entry.key)
        }
        request.customMetadata = metadata.merging(kept ?? [:]) { new, _ in new }
        request.keyOps = nil
        // Not every version of DSM can deactivate the old object in the same request.
        let isAtomic = try isKmsd()
        let new = try rekey(
            old, RekeyRequest(deactivateRotatedKey: isAtomic ? true : nil, object: request),
            doing: "replacing \"\(name)\"")
        if !isAtomic, old.isUsable {
            let doing = "\"\(name)\" was replaced; deactivating the old certificate"
            try send(.post, path(of: old) + "/revoke", body: ["code": "Superseded"], doing: doing)
        }
        return new
    }

    package func checkRenewable(key name: String, rotates: Bool) throws {
        if rotates { try requireManageable(try key(name)) }
        if let certificate = try existing(certificateName(ofKey: name)) { try requireManageable(certificate) }
    }

    package func chain(ofKey name: String) throws -> CertificateChain? {
        guard let object = try existing(certificateName(ofKey: name)), object.isUsable else { return nil }
        return try chain(in: object)
    }

    package func chains(ofKey name: String) throws -> [CertificateChain] {
        var (objects, next): ([Sobject], String?) = ([], certificateName(ofKey: name))
        while objects.count <= FortanixDSM.maxPredecessors, let object = try existing(next) {
            objects.append(object)
            next = object.links?.replaced
        }
        return try objects.map(withValue).compactMap { try? chain(in: $0) }
    }

    /// Returns nil if the object is no certificate.
    package func chain(in object: Sobject) throws -> CertificateChain? {
        guard object.objType == .certificate, object.state != .destroyed else { return nil }
        return try CertificateChain(value: try withValue(object).value, metadata: object.customMetadata)
    }

    /// Some versions of DSM return a certificate's value only on request.
    package func withValue(_ object: Sobject) throws -> Sobject {
        guard object.objType == .certificate, object.value == nil else { return object }
        return try send(
            .post, "/crypto/v1/keys/info?show_value=true", body: object.descriptor(""), doing: "reading a certificate",
            as: Sobject.self)
    }

    package func version(ofKey name: String, for chain: CertificateChain) throws -> Sobject? {
        var key = try key(name)
        for _ in 0..<FortanixDSM.maxPredecessors {
            guard !chain.isFor(key), let older = try existing(key.links?.replaced) else { break }
            key = older
        }
        return chain.isFor(key) ? key : nil
    }
}
