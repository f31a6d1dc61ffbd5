package import KMSModel
package import KMSSupport

// What a KMS cannot do unless its backend says otherwise.
extension Backend {
    private func refusal(_ what: String) -> BackendError { BackendError(.unsupported, "this KMS cannot \(what)") }

    package func obstacle(to algorithm: SigningAlgorithm) -> String? { nil }

    package func obstacle(to cipher: Cipher) -> String? { nil }

    package var takesUserNames: Bool { false }

    package var findsDefaultIDs: Bool { false }

    package func checkForm(of credential: Secret) throws(BackendError) {}

    package var loginReport: LoginReport? { nil }

    package func reloadCredentialFiles() {}

    package func signOut(deadline: Deadline) {}

    package func endSession(deadline: Deadline) {}

    package func health(deadline: Deadline) throws(BackendError) { throw refusal("report its health") }

    package func keepReady(deadline: Deadline) throws(BackendError) -> Int? {
        try health(deadline: deadline)
        return nil
    }

    package func forgetRefusedLogins() {}

    package func keys(named name: String, deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        try listKeys(matching: KeyQuery(label: name), page: nil, deadline: deadline).keys
    }

    package var keyNames: (any KeyNameListing)? { nil }

    package var administration: (any KeyAdministration)? { nil }

    package func lists(label: String) -> Bool { true }

    package func canNarrow(to query: KeyQuery) -> Bool { true }

    package func identity(of key: KeyID) -> KeyID { key }

    package func shortName(_ name: String) -> String { name }

    package func describe(_ key: KeyID, deadline: Deadline) throws(BackendError) -> KeyDescription {
        throw refusal("describe a single key")
    }

    package func outcome(of specification: KeySpecification) throws(BackendError) -> KeyDescription? { nil }

    package func generate(
        _ specification: KeySpecification, deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        throw refusal("generate keys")
    }

    package func importKey(
        _ specification: KeySpecification, value: Secret, deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        throw refusal("import keys")
    }

    package func update(
        _ key: KeyID, _ changes: KeyChanges, deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        throw refusal("change keys")
    }

    package func copy(
        _ key: KeyID, as specification: KeySpecification, deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        throw refusal("copy keys")
    }

    package func delete(_ key: KeyID, deadline: Deadline) throws(BackendError) { throw refusal("delete keys") }

    package func deletePrivateHalf(_ key: KeyID, deadline: Deadline) throws(BackendError) {
        throw refusal("delete the private half of a key pair")
    }

    package func export(_ key: KeyID, deadline: Deadline) throws(BackendError) -> Secret {
        throw refusal("export keys")
    }

    package func sign(_ request: SignatureRequest, deadline: Deadline) throws(BackendError) -> [UInt8] {
        throw refusal("sign")
    }

    package func verify(
        _ input: [UInt8], signature: [UInt8], with algorithm: SigningAlgorithm, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Bool {
        throw BackendError(.unsupported, "the KMS cannot verify with this key either")
    }

    package func takesSalt(of length: Int, _ hash: HashAlgorithm, mgf: HashAlgorithm) -> Bool { false }

    package func encrypt(
        _ plaintext: Secret, with cipher: Cipher, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Ciphertext {
        throw refusal("encrypt")
    }

    package func decrypt(
        _ ciphertext: Ciphertext, with cipher: Cipher, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Secret {
        throw refusal("decrypt")
    }

    package func stream(
        _ direction: CipherDirection, with cipher: Cipher, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> any CipherStream {
        throw refusal("run multi-part encryption or decryption")
    }

    package func mac(
        _ message: [UInt8], with algorithm: MACAlgorithm, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> [UInt8] {
        throw refusal("compute MACs")
    }

    package func verifyMAC(
        _ mac: [UInt8], of message: [UInt8], with algorithm: MACAlgorithm, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Bool {
        throw refusal("verify MACs")
    }

    package func wrap(
        _ subject: KeyID, with cipher: Cipher, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Ciphertext {
        throw refusal("wrap keys")
    }

    package func unwrap(
        _ wrapped: Ciphertext, with cipher: Cipher, key: KeyID, as specification: KeySpecification, deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        throw refusal("unwrap keys")
    }

    package func agree(
        _ key: KeyID, with peer: KeyID, as specification: KeySpecification, deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        throw refusal("perform key agreement")
    }

    package func derive(
        _ key: KeyID, by derivation: Derivation, as specification: KeySpecification, deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        throw refusal("derive keys")
    }
}
