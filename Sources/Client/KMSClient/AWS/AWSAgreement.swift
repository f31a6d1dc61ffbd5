internal import FoundationEssentials
package import KMSBackend
internal import KMSModel
package import KMSSupport
internal import Synchronization

extension AWSKMS {
    /// DeriveSharedSecret. AWS gives the secret itself, which stays here until it is exported or deleted.
    package func agree(
        _ key: KeyID, with peer: KeyID, as specification: KeySpecification, deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        let doing = "key agreement"
        guard specification.isTransient, let point = guests.value(peer) else {
            throw BackendError(.unsupported, "\(doing): AWS cannot store the result of a key agreement")
        }
        let call = AWSCall("DeriveSharedSecret", doing: doing, key: AWSKeyName(key).reference)
        var answer = try self.call(call, as: AWSSharedSecret.self, deadline: deadline) { body in
            body.add("KeyAgreementAlgorithm", "ECDH")
            point.withBytes { body.add("PublicKey", base64: Array($0)) }
        }
        return guests.take(in: Secret(wiping: &answer.bytes), as: specification)
    }

    package func export(_ key: KeyID, deadline: Deadline) throws(BackendError) -> Secret {
        guard let value = guests.value(key) else { throw BackendError(.unsupported, "AWS does not export keys") }
        return value
    }
}

/// Values that are here for the length of one operation: the other side's public key and the secret of an agreement.
final class AWSGuests: Sendable {
    private let values = Locked<[String: Secret]>([:])
    private let next = Atomic(0)

    func take(in value: Secret, as specification: KeySpecification) -> KeyDescription {
        let name = String(next.wrappingAdd(1, ordering: .relaxed).oldValue)
        values.withLock { $0[name] = value }
        return KeyDescription(
            id: KeyID(name, .local), name: "", type: specification.type, operations: specification.operations)
    }

    func value(_ key: KeyID) -> Secret? { key.kind == .local ? values.withLock { $0[key.text] } : nil }

    /// - Returns: whether it was one of these.
    func remove(_ key: KeyID) -> Bool {
        key.kind == .local && values.withLock { $0.removeValue(forKey: key.text) } != nil
    }
}
