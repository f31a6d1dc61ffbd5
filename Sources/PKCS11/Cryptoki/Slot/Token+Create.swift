package import CPKCS11
internal import Glibc
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// Who asks for an object, and whose it will be.
package struct ObjectOwner: Sendable {
    package let session: CK_SESSION_HANDLE
    package let isReadWrite: Bool
}

extension Token {
    /// C_CreateObject (section 5.7.1). A session's objects stay in this process.
    package func create(_ template: Template, by owner: ObjectOwner) throws(CKError) -> CK_OBJECT_HANDLE {
        let draft = try draft(template, .create, by: owner)
        let parts = try KeyParts(draft, in: context)
        if draft.isToken, draft.objectClass == CKO_CERTIFICATE, !storesCertificates {
            let key = try? Certificate(der: draft[CKA_VALUE] ?? [], in: context).subjectPublicKeyInfo
            throw CKError(CKR_FUNCTION_NOT_SUPPORTED, "this KMS stores no certificates for programs").advising(
                KeySpecification.storageRemedy + abandonNewKey(publicKey: key))
        }
        if let joined = try join(draft, parts) { return joined }
        let objects = try make("C_CreateObject", [draft], parts.specification(draft), by: owner, on: .local) {
            (backend, specification, deadline) throws(BackendError) in
            try backend.importKey(specification, value: parts.value, deadline: deadline)
        }
        return try handle(of: draft.objectClass, in: objects)
    }

    /// A public key of the token whose private key was brought before: the KMS shows it already, so it becomes what the
    /// template says instead of a second one.
    private func join(_ draft: ObjectDraft, _ parts: KeyParts) throws(CKError) -> CK_OBJECT_HANDLE? {
        guard draft.isToken, draft.objectClass == CKO_PUBLIC_KEY else { return nil }
        let info = parts.value.withBytes { Array($0) }
        let same = Template([CKA_CLASS: CKO_PUBLIC_KEY.bytes, CKA_PUBLIC_KEY_INFO: info])
        guard let object = try store.find(same, login: login).first else { return nil }
        let description = try describe(object)
        guard description.attributes[KeyPairObjects.impliedPublicKey] != nil else {
            // NSS writes the public key twice, and deletes it once.
            return store.overlay != nil && draft[CKA_LABEL] == nil && object.hasID(draft[CKA_ID] ?? [])
                ? object.handle : nil
        }
        var changes = KeyChanges(to: description)
        var attributes = description.attributes
        attributes[KeyPairObjects.impliedPublicKey] = nil
        attributes.merge(
            draft.storedAttributes(description.operations, prefix: ObjectSource.publicPrefix)
        ) { $1 }
        changes.attributes = attributes
        let changed = try perform("C_CreateObject", .management, on: object.keyID) {
            (backend, deadline) throws(BackendError) in
            try backend.update(object.keyID, changes, deadline: deadline)
        }
        refresh(changed)
        return object.handle
    }

    /// A template, checked, of an object that `owner` may make.
    ///
    /// - Throws: CKR_SESSION_READ_ONLY, CKR_USER_NOT_LOGGED_IN (section 5.7.1 and table 6), and what `ObjectDraft` throws.
    func draft(
        _ template: Template, _ origin: ObjectDraft.Origin, class objectClass: CK_OBJECT_CLASS? = nil,
        subtype: CK_ULONG? = nil, by owner: ObjectOwner
    ) throws(CKError) -> ObjectDraft {
        let isLoggedIn = login.isLoggedIn
        let standard =
            backend.capabilities.contains(.fixedAlgorithms) ? template.without(AlgorithmChoice.attribute) : template
        var draft = try ObjectDraft(
            standard, origin, class: objectClass, subtype: subtype, isPublicSession: !isLoggedIn)
        draft[AlgorithmChoice.attribute] = template.value(AlgorithmChoice.attribute)
        draft.defaultUsages = defaultUsages
        guard !draft.isToken || owner.isReadWrite else { throw CKError(CKR_SESSION_READ_ONLY) }
        guard isLoggedIn || !(draft.isToken || draft.isPrivate) else {
            let error = CKError(CKR_USER_NOT_LOGGED_IN)
            // NSS logs in only after it has tried to store a certificate without that.
            throw draft.objectClass == CKO_CERTIFICATE ? error.logged : error
        }
        if draft.isToken { try store.requireRoom() } else { try sessionObjects.requireRoom() }
        return draft
    }

    func handle(of objectClass: CK_OBJECT_CLASS, in objects: [Object]) throws(CKError) -> CK_OBJECT_HANDLE {
        guard let object = objects.first(where: { $0.objectClass == objectClass }) else {
            Log.error("the KMS created an object that does not match the request")
            throw CKError(CKR_DEVICE_ERROR)
        }
        return object.handle
    }

    /// Where the objects of a session live.
    enum Residence { case local, transient }

    /// Makes a security object and its PKCS#11 faces.
    ///
    /// - Parameters:
    ///   - drafts: what the faces shall be: one, or private and public key of a pair.
    ///   - residence: of an object that is not a token's.
    ///   - body: has it made by the backend that it is given.
    func make(
        _ function: String, _ drafts: [ObjectDraft], _ specification: KeySpecification, by owner: ObjectOwner,
        on residence: Residence, purpose: Purpose = .creation, using mechanism: CK_MECHANISM_TYPE? = nil,
        _ body: (any Backend, KeySpecification, Deadline) throws(BackendError) -> KeyDescription
    ) throws(CKError) -> [Object] {
        let label = drafts.first?[CKA_LABEL] ?? []
        let isToken = drafts.first?.isToken ?? false
        var specification = specification
        func makeTransient(_ wanted: KeySpecification) throws(CKError) -> KeyDescription {
            var transient = wanted
            transient.isTransient = true
            let key = residence == .local ? KeyID("", .local) : nil
            return try perform(function, purpose, on: key, using: mechanism) {
                (backend, deadline) throws(BackendError) in
                try body(backend, transient, deadline)
            }
        }
        guard isToken else {
            guard residence == .local || login.isLoggedIn else { throw CKError(CKR_USER_NOT_LOGGED_IN) }
            if !label.isEmpty { specification.attributes["label"] = label }
            let description = try makeTransient(specification)
            return adopt(description, specification, session: owner.session, drafts.map(\.objectClass))
        }
        if let draft = drafts.first, [CKO_PRIVATE_KEY, CKO_SECRET_KEY].contains(draft.objectClass) {
            try requireFreeID(draft[CKA_ID]) { () throws(CKError) in
                guard draft.objectClass == CKO_PRIVATE_KEY, draft.origin != .generate else { return nil }
                // Only the KMS can tell the public key of a wrapped key.
                let trial = try makeTransient(specification)
                if trial.id.kind == .local { try? localKeys.delete(trial.id, deadline: deadline()) }
                return trial.publicKey
            }
        }
        if backend.capabilities.contains(.fixedAlgorithms) { try AlgorithmChoice.apply(drafts, to: &specification) }
        return try persist(
            function, label, specification, faces: drafts.map(WantedFlags.init), purpose: purpose, using: mechanism,
            body
        )
    }

    /// Makes a security object of the token.
    func persist(
        _ function: String, _ label: [UInt8], _ specification: KeySpecification, faces: [WantedFlags],
        purpose: Purpose = .creation, using mechanism: CK_MECHANISM_TYPE? = nil,
        _ body: (any Backend, KeySpecification, Deadline) throws(BackendError) -> KeyDescription
    ) throws(CKError) -> [Object] {
        var specification = specification
        let classes = faces.map(\.objectClass)
        specification.isPublicOnly = classes == [CKO_PUBLIC_KEY]
        specification.isDestroyable = specification.attributes["destroyable"] != Array("false".utf8)
        let what = "\(function) \"\(String(decoding: label, as: UTF8.self))\""
        let isKey = classes.contains(where: [CKO_PRIVATE_KEY, CKO_SECRET_KEY].contains)
        if isKey { try keep(faces, in: &specification, what) }
        let description = try perform(what, purpose, on: nil, using: mechanism) {
            (backend, deadline) throws(BackendError) in
            try named(label, &specification) { specification throws(BackendError) in
                try body(backend, specification, deadline)
            }
        }
        if isKey, let name = KeyName.of(label), specification.name != name {
            Log.warning(
                "\(what): the KMS already has an object of this name, so the new key is named \"\(specification.name ?? "")\"."
                    + " If that object is a key too, the label still selects it")
        }
        let objects = adopt(description, specification, session: nil, classes)
        pairs.withLock { pairs in
            pairs.orphans.subtract(objects.map(\.handle))
            pairs.hidden.subtract(objects.map(\.handle))
            guard let key = objects.first(where: { $0.objectClass == CKO_PRIVATE_KEY }) else { return }
            pairs.newest = (key, label.isEmpty, Deadline(milliseconds: 60_000))
        }
        return objects
    }

    /// Names at a KMS are unique and labels are not: a second key of one label gets a name of its own, and the label
    /// beside it.
    private func named(
        _ label: [UInt8], _ specification: inout KeySpecification,
        _ body: (KeySpecification) throws(BackendError) -> KeyDescription
    ) throws(BackendError) -> KeyDescription {
        if let name = KeyName.of(label) {
            specification.name = name
            do throws(BackendError) {
                return try body(specification)
            } catch {
                guard error.kind == .conflict else { throw error }
            }
        }
        specification.name = try KeyName.unique(label, in: context)
        specification.attributes["label"] = label
        return try body(specification)
    }

    /// Shows the faces of a security object that has just been made.
    func adopt(
        _ description: KeyDescription, _ specification: KeySpecification, session: CK_SESSION_HANDLE?,
        _ classes: [CK_OBJECT_CLASS]
    ) -> [Object] {
        var description = description
        // A KMS may have no room for what a transient key carries along. What is not kept with a stored one, it has not.
        if session != nil || description.isChangeable {
            description.attributes.merge(specification.attributes) { kept, _ in kept }
        }
        if description.name.isEmpty, let name = specification.name { description.name = name }
        let objects = ObjectFactory.objects(
            ObjectSource(slotID: slotID, description: description, context: context, session: session))
        guard session != nil else {
            store.insert(objects, of: description.id)
            return objects
        }
        // A session's private key comes without the public one unless that was asked for.
        let wanted = objects.filter { classes.contains($0.objectClass) }
        for object in wanted { sessionObjects.insert(object) }
        return wanted
    }
}

extension KeyParts {
    /// The key that the draft asks for.
    func specification(_ draft: ObjectDraft) -> KeySpecification {
        var specification = draft.broughtKey(type)
        specification.bits = bits
        specification.curve = curve
        return specification
    }
}

/// Names of keys at the KMS.
enum KeyName {
    /// nil when the label cannot be a name: blank, not UTF-8, too long, or with control characters.
    static func of(_ label: [UInt8]) -> String? {
        guard let text = String(validating: label, as: UTF8.self), text.count <= 200,
            text.unicodeScalars.contains(where: { !$0.properties.isWhitespace }),
            !text.unicodeScalars.contains(where: { $0.properties.generalCategory == .control })
        else { return nil }
        return text
    }

    static func unique(_ label: [UInt8], in context: LibraryContext) throws(BackendError) -> String {
        do throws(CryptoError) {
            // See `KeyDescription.creationOrder`.
            var now = timespec()
            clock_gettime(CLOCK_REALTIME, &now)
            let time = UInt64(truncatingIfNeeded: now.tv_sec) << 32 | UInt64(truncatingIfNeeded: now.tv_nsec) << 2
            let suffix = try Hex.text(
                withUnsafeBytes(of: time.bigEndian) { Array($0.prefix(6)) } + Random.bytes(2, in: context))
            return KeyName.of(label).map { "\($0) \(suffix)" } ?? "pkcs11-\(suffix)"
        } catch {
            throw BackendError(.unavailable, error.description)
        }
    }
}
