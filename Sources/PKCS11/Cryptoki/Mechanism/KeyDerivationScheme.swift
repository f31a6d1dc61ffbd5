internal import CPKCS11
internal import KMSBackend
internal import KMSSupport

/// What a C_DeriveKey mechanism makes of its base key.
protocol KeyDerivationScheme: Sendable {
    /// The base key.
    var key: KeyInUse { get }

    /// In bytes, where the template does not say; nil: it must.
    var naturalLength: Int? { get }

    /// Whether the KMS itself can make a key of this length in bytes, so that its value never leaves it.
    func isPossibleAtKMS(length: Int) -> Bool

    /// Has the KMS make the key.
    func derive(
        _ specification: KeySpecification, _ backend: any Backend, _ deadline: Deadline
    ) throws(BackendError) -> KeyDescription

    /// The value, where the KMS cannot make the key.
    func value(length: Int) throws(CKError) -> Secret
}

extension KeyDerivationScheme {
    /// The output as bytes: of a key that is made for this alone, where the base key is, and read.
    func exportedValue(length: Int) throws(CKError) -> Secret {
        var specification = KeySpecification(
            name: nil, type: .secret, operations: [.export, .deriveKey], isTransient: true)
        specification.bits = length * 8
        let value = try key.token.perform(
            "C_DeriveKey with key \"\(key.object.title)\"", .operation(invalid: CKR_MECHANISM_PARAM_INVALID),
            on: key.object.keyID, using: key.mechanism
        ) { (backend, deadline) throws(BackendError) in
            let derived = try derive(specification, backend, deadline)
            // A KMS's own ends with the session there.
            defer { if derived.id.kind == .local { try? backend.delete(derived.id, deadline: deadline) } }
            return try backend.export(derived.id, deadline: deadline)
        }
        guard value.count == length else { throw CKError(CKR_DEVICE_ERROR) }
        return value
    }
}
