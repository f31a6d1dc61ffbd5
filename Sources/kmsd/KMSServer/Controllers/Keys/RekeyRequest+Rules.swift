internal import FortanixAPI
internal import KMSChains
internal import KMSModel
internal import KMSStore
internal import OpenSSLCrypto

extension RekeyRequest {
    /// The request for the object that takes the place of `old`: like it, but for what this one says and may say.
    func replacement(of old: Sobject, in context: LibraryContext) throws(KMSError) -> SobjectRequest {
        var request = object
        let type = object.objType ?? old.objType
        guard old.canBeReplaced(by: type) else {
            throw .badRequest("Field \"obj_type\": rotation does not change the type, which is \(old.objType.rawValue)")
        }
        guard object.groupID == nil || object.groupID?.lowercased() == old.groupID else {
            throw .badRequest("Field \"group_id\": rotation leaves the object in its group; move it with PATCH")
        }
        guard object.transient != true else {
            throw .badRequest("Field \"transient\": rotation cannot create a transient object")
        }
        request.objType = type
        if object.value == nil {
            if type == old.objType {
                request.keySize = object.keySize ?? (object.ellipticCurve == nil ? old.keySize : nil)
                request.ellipticCurve = object.ellipticCurve ?? old.ellipticCurve
                request.pubExponent = object.pubExponent ?? object.rsa?.publicExponent ?? old.rsa?.publicExponent
            }
            guard !old.publicOnly else {
                throw .badRequest("Field \"value\" is needed: a public key or certificate cannot be generated")
            }
        }
        if old.objType == .certificate, object.customMetadata == nil, let metadata = old.customMetadata {
            // The new leaf inherits only the intermediates that issued it.
            let chain = try? CertificateChain(value: object.value, metadata: metadata, in: context)
            let isForSameKey = chain?.publicKeyInfo == old.pubKey.map(Array.init)
            let inherited = isForSameKey ? metadata : old.metadataWithoutID ?? [:]
            request.customMetadata = inherited.filter { !ChainMetadata.isField($0.key) }
                .merging(chain?.material().customMetadata ?? [:]) { _, new in new }
        }
        return request
    }
}

extension Sobject {
    /// A private key's successor can have another algorithm.
    func canBeReplaced(by type: ObjectType) -> Bool {
        type == objType || (type.isAsymmetric && objType.isAsymmetric && !publicOnly)
    }

    /// Whether both are for the same key pair, as a certificate and its renewal can be.
    func hasKey(of other: Sobject) -> Bool { pubKey != nil && pubKey == other.pubKey }

    /// The name of a rotated object.
    ///
    /// - Parameter attempt: more than 1 when a key was rotated before within the same second.
    func rotatedName(at time: Timestamp, attempt: Int) -> String {
        (name ?? "") + Sobject.rotationMark + "\(time)" + (attempt > 1 ? ", \(attempt))" : ")")
    }
}
