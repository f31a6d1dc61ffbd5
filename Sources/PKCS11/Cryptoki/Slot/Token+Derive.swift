package import CPKCS11
internal import KMSBackend
internal import KMSModel
internal import KMSSupport

extension Token {
    /// C_DeriveKey (section 5.18.5). In the KMS where it can make the key as the template wants it; else of the value,
    /// in this process.
    package func derive(
        _ request: MechanismRequest, _ handle: CK_OBJECT_HANDLE, _ template: Template, by owner: ObjectOwner
    ) throws(CKError) -> CK_OBJECT_HANDLE {
        let row = try mechanisms.row(request.type)
        guard let role = row.mechanism.derive else { throw CKError(CKR_MECHANISM_INVALID) }
        let key = try key(handle, for: CKA_DERIVE, [CKO_PRIVATE_KEY, CKO_SECRET_KEY], row)
        let scheme = try role.make(request, key)
        guard row.mechanism.derivedClass == CKO_SECRET_KEY else {
            return try deriveData(scheme, template, by: owner)
        }
        let draft = try draft(
            template, .derive, class: CKO_SECRET_KEY, subtype: template.number(CKA_KEY_TYPE) ?? CKK_GENERIC_SECRET,
            by: owner)
        let length = try Token.length(draft, scheme)

        let secrecy = Secrecy(of: key.object, draft)
        var specification = try draft.arrivingKey()
        secrecy.mark(&specification)
        specification.bits = length * 8
        if scheme.isPossibleAtKMS(length: length) {
            let objects = try make(
                "C_DeriveKey", [draft], specification, by: owner, on: .transient,
                purpose: .operation(invalid: CKR_MECHANISM_PARAM_INVALID), using: request.type
            ) { (backend, specification, deadline) throws(BackendError) in
                try scheme.derive(specification, backend, deadline)
            }
            let placed = localized(objects, draft, "C_DeriveKey", owner) { secrecy.mark(&$0) }
            return try self.handle(of: CKO_SECRET_KEY, in: placed)
        }
        let value = try scheme.value(length: length)
        let objects = try place(value, draft, "C_DeriveKey", owner, invalid: CKR_DEVICE_ERROR) { secrecy.mark(&$0) }
        return try self.handle(of: CKO_SECRET_KEY, in: objects)
    }

    /// A data object whose value is the output. CKA_VALUE_LEN, which such an object does not have, says how long it is.
    private func deriveData(
        _ scheme: any KeyDerivationScheme, _ template: Template, by owner: ObjectOwner
    ) throws(CKError) -> CK_OBJECT_HANDLE {
        let draft = try draft(template.without(CKA_VALUE_LEN), .derive, class: CKO_DATA, by: owner)
        guard draft[CKA_VALUE] == nil else { throw CKError(CKR_TEMPLATE_INCONSISTENT) }
        let given = template.number(CKA_VALUE_LEN).map { Int(clamping: $0) }
        guard let length = given ?? scheme.naturalLength else { throw CKError(CKR_TEMPLATE_INCOMPLETE) }
        // HKDF makes at most 255 digests (RFC 5869 section 2.3).
        guard (1...255 * 64).contains(length) else { throw CKError(CKR_KEY_SIZE_RANGE) }
        let value = try scheme.value(length: length)
        let objects = try make("C_DeriveKey", [draft], draft.broughtKey(.opaque), by: owner, on: .local) {
            (backend, specification, deadline) throws(BackendError) in
            try backend.importKey(specification, value: value, deadline: deadline)
        }
        return try handle(of: CKO_DATA, in: objects)
    }

    /// In bytes: what the template, the type or the mechanism says.
    private static func length(_ draft: ObjectDraft, _ scheme: any KeyDerivationScheme) throws(CKError) -> Int {
        guard let subtype = draft.subtype, let type = SecretKeyType.of(subtype) else {
            throw CKError(CKR_ATTRIBUTE_VALUE_INVALID)
        }
        if let length = type.fixedLength { return length }
        if let given = draft.number(CKA_VALUE_LEN) {
            guard let length = Int(exactly: given), type.accepts(length: length) else {
                throw CKError(CKR_KEY_SIZE_RANGE)
            }
            return length
        }
        guard let length = scheme.naturalLength else { throw CKError(CKR_TEMPLATE_INCOMPLETE) }
        guard type.accepts(length: length) else { throw CKError(CKR_TEMPLATE_INCOMPLETE) }
        return length
    }

    /// What a derived key inherits (mechanisms specification, for each derivation): it was always sensitive and never
    /// extractable only if its base key was, and it is now.
    private struct Secrecy {
        private let wasAlwaysSensitive: Bool
        private let wasNeverExtractable: Bool

        init(of base: Object, _ draft: ObjectDraft) {
            wasAlwaysSensitive = base.attributes.flag(CKA_ALWAYS_SENSITIVE) && draft.isSensitive
            wasNeverExtractable = base.attributes.flag(CKA_NEVER_EXTRACTABLE) && !draft.isExtractable
        }

        func mark(_ specification: inout KeySpecification) {
            if wasAlwaysSensitive { specification.attributes["always-sensitive"] = Array("true".utf8) }
            if wasNeverExtractable { specification.attributes["never-extractable"] = Array("true".utf8) }
        }
    }
}
