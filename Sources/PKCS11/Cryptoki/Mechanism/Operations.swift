internal import CPKCS11
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

// What a session's operations do between C_…Init and their end. Each belongs to one session and is out of it while a
// call works with it, so that one thread at a time has it.

/// A signature or MAC under way.
protocol Signing: AnyObject, Sendable {
    /// In bytes, known before anything is signed.
    var outputLength: Int { get }
    func update(_ bytes: UnsafeRawBufferPointer) throws(CKError)
    /// The one round trip.
    func finish() throws(CKError) -> [UInt8]
    /// Another one like it that has seen no data.
    func renewed() throws(CKError) -> any Signing
}

/// A check of a signature or MAC under way.
protocol Verifying: AnyObject, Sendable {
    func update(_ bytes: UnsafeRawBufferPointer) throws(CKError)
    /// - Throws: CKR_SIGNATURE_INVALID, CKR_SIGNATURE_LEN_RANGE.
    func finish(signature: [UInt8]) throws(CKError)
    /// C_VerifyRecover: the data that was signed.
    func recover(signature: [UInt8]) throws(CKError) -> [UInt8]
    /// Another one like it that has seen no data.
    func renewed() throws(CKError) -> any Verifying
}

extension Verifying {
    func recover(signature: [UInt8]) throws(CKError) -> [UInt8] { throw CKError(CKR_MECHANISM_INVALID) }
}

/// An encryption or decryption under way.
protocol Ciphering: AnyObject, Sendable {
    /// The most that `count` more bytes and the end will give, in bytes.
    func bound(all count: Int) -> Int
    /// The least of it; 0 also where the length is wrong, which `once` and `finish` say before they do any work.
    func least(all count: Int) -> Int
    /// For who asks how much `count` more bytes will give now: what is held back counts as well, for a host that is told
    /// of less than it gives may believe that nothing comes.
    func bound(adding count: Int) -> Int
    /// The room without which `update` cannot take these bytes. What an operation holds back it can hand out later.
    func required(adding count: Int) -> Int
    /// - Parameter room: how much the caller can take; the rest comes with a later call.
    func update(_ bytes: UnsafeRawBufferPointer, room: Int) throws(CKError) -> [UInt8]
    /// The rest. Repeatable: after a call whose answer did not fit it gives the same once more.
    func finish() throws(CKError) -> [UInt8]
    /// Everything at once. Leaves the operation as it was, so that a caller whose buffer was too small may come again.
    func once(_ bytes: UnsafeRawBufferPointer) throws(CKError) -> [UInt8]
    /// As `once`, with a long answer in pieces. The buffer must not be that of `bytes`.
    func once(_ bytes: UnsafeRawBufferPointer, into outlet: inout Outlet) throws(CKError)
}

extension Ciphering {
    func once(_ bytes: UnsafeRawBufferPointer, into outlet: inout Outlet) throws(CKError) {
        outlet.put(try once(bytes))
    }
}

/// A key of an operation, with the token that has it.
struct KeyInUse: Sendable {
    let object: Object
    let facts: Object.KeyFacts
    let token: Token
    /// For the log.
    var mechanism: CK_MECHANISM_TYPE?

    /// Whether the private half is asked for what only it can do. CKA_ALWAYS_AUTHENTICATE asks for the PIN each time.
    var needsAuthentication: Bool { object.alwaysAuthenticates }

    func sign(_ input: [UInt8], _ scheme: SignatureRequest.Scheme) throws(CKError) -> [UInt8] {
        try token.perform(
            "C_Sign with key \"\(object.title)\"", .signature, on: object.keyID, using: mechanism, sending: input.count
        ) { (backend, deadline) throws(BackendError) in
            try send(SignatureRequest(input, scheme, key: object.keyID), to: backend, deadline: deadline)
        }
    }

    /// A task's signature can join a batch.
    func send(_ request: SignatureRequest, to backend: any Backend, deadline: Deadline) throws(BackendError) -> [UInt8]
    {
        guard Gate.isTask, request.key.kind == .stored, let batcher = token.batcher else {
            return try backend.sign(request, deadline: deadline)
        }
        return try batcher.sign(request, keyBits: facts.bits, deadline: deadline) {
            (try? publicKey().verify(request.input, signature: $0, algorithm: request.algorithm())) == true
        }
    }

    var signsPKCS1Blocks: Bool { object.keyID.kind != .local && token.backend.capabilities.contains(.signPKCS1Block) }

    func takesSalt(of length: Int, _ hash: HashAlgorithm, mgf: HashAlgorithm) -> Bool {
        object.keyID.kind != .local && token.backend.takesSalt(of: length, hash, mgf: mgf)
    }

    func mac(_ message: [UInt8], _ algorithm: MACAlgorithm) throws(CKError) -> [UInt8] {
        let mac = try token.perform(
            "C_Sign with key \"\(object.title)\"", .signature, on: object.keyID, using: mechanism,
            sending: message.count
        ) { (backend, deadline) throws(BackendError) in
            try backend.mac(message, with: algorithm, key: object.keyID, deadline: deadline)
        }
        guard mac.count == algorithm.length(keyType: facts.type) else {
            Log.error("C_Sign with key \"\(object.title)\": the KMS's MAC has the wrong length, \(mac.count) bytes")
            throw CKError(CKR_DEVICE_ERROR)
        }
        return mac
    }

    func verifyMAC(_ mac: [UInt8], of message: [UInt8], _ algorithm: MACAlgorithm) throws(CKError) -> Bool {
        try token.perform(
            "C_Verify with key \"\(object.title)\"", .operation(invalid: CKR_DATA_INVALID), on: object.keyID,
            using: mechanism,
            sending: message.count
        ) { (backend, deadline) throws(BackendError) in
            try backend.verifyMAC(mac, of: message, with: algorithm, key: object.keyID, deadline: deadline)
        }
    }

    func encrypt(_ plaintext: Secret, _ cipher: Cipher) throws(CKError) -> Ciphertext {
        try token.perform(
            "C_Encrypt with key \"\(object.title)\"", .operation(invalid: CKR_DATA_INVALID), on: object.keyID,
            using: mechanism,
            sending: plaintext.count
        ) { (backend, deadline) throws(BackendError) in
            try backend.encrypt(plaintext, with: cipher, key: object.keyID, deadline: deadline)
        }
    }

    func decrypt(_ ciphertext: Ciphertext, _ cipher: Cipher) throws(CKError) -> Secret {
        try token.perform(
            "C_Decrypt with key \"\(object.title)\"", .operation(invalid: CKR_ENCRYPTED_DATA_INVALID),
            on: object.keyID, using: mechanism, sending: ciphertext.bytes.count
        ) { (backend, deadline) throws(BackendError) in
            try backend.decrypt(ciphertext, with: cipher, key: object.keyID, deadline: deadline)
        }
    }

    /// - Throws: CKR_MECHANISM_PARAM_INVALID for parameters that the KMS does not have, before any data comes.
    func requirePossible(_ algorithm: SigningAlgorithm) throws(CKError) {
        // A public key verifies here.
        guard object.objectClass != CKO_PUBLIC_KEY else { return }
        try refuse { $0.obstacle(to: algorithm) }
    }

    func requirePossible(_ cipher: Cipher) throws(CKError) { try refuse { $0.obstacle(to: cipher) } }

    /// - Throws: CKR_MECHANISM_INVALID if the KMS ties the key to another padding or hash.
    func requireBinding(_ scheme: AlgorithmBinding.Scheme, _ hashes: @autoclosure () -> [HashAlgorithm]) throws(CKError)
    {
        guard let binding = facts.binding, let obstacle = binding.obstacle(to: scheme, hashes()),
            object.objectClass != CKO_PUBLIC_KEY,
            token.backend.capabilities.contains(.fixedAlgorithms)
        else {
            return
        }
        let advice: [String?] = [binding.remedy(for: scheme), AlgorithmChoice.remedy(for: scheme, of: binding)]
        throw CKError(CKR_MECHANISM_INVALID, obstacle).advising(advice.compactMap(\.self).joined(separator: " "))
    }

    private func refuse(_ obstacle: (any Backend) -> String?) throws(CKError) {
        guard object.keyID.kind != .local, let obstacle = obstacle(token.backend) else { return }
        throw CKError(CKR_MECHANISM_PARAM_INVALID, obstacle)
    }

    /// The public half, for what is done in this process.
    func publicKey() throws(CKError) -> PublicKey {
        guard let info = object.attributes.value(CKA_PUBLIC_KEY_INFO) else { throw CKError(CKR_KEY_TYPE_INCONSISTENT) }
        do throws(CryptoError) {
            return try token.publicKeys.key(object.keyID, info: info, in: token.context)
        } catch {
            throw CKError(CKR_FUNCTION_FAILED, error.description)
        }
    }
}

extension CKError {
    /// For what OpenSSL does in this process and what has no reason to fail.
    static func failing<Result>(
        _ rv: CK_RV = CKR_FUNCTION_FAILED, file: StaticString = #fileID, line: UInt = #line,
        _ body: () throws(CryptoError) -> Result
    ) throws(CKError) -> Result {
        do throws(CryptoError) {
            return try body()
        } catch {
            throw CKError(rv, error.description, file: file, line: line)
        }
    }
}
