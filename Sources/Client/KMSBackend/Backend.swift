package import KMSModel
package import KMSSupport

/// A KMS as the token sees it: one implementation per folder, listed in `BackendTable`.
///
/// Calls block the calling thread until `deadline` at the latest and may come from several threads at once. A backend
/// keeps the credential of the last successful `authenticate` and renews its session by itself. Refusing defaults in
/// `Backend+Refusals.swift`: a backend implements what its KMS can do, and says so in `capabilities`.
package protocol Backend: AnyObject, Sendable {
    var capabilities: Capabilities { get }

    /// Why the KMS cannot sign so, though it has signatures of this kind; nil: it can. Asked before an operation begins.
    func obstacle(to algorithm: SigningAlgorithm) -> String?

    /// The same for decryption.
    func obstacle(to cipher: Cipher) -> String?

    // MARK: Connection

    /// A credential is `name:secret`, so that users may give the two apart.
    var takesUserNames: Bool { get }

    /// Whether the last search for an ID has also covered the IDs that follow from public keys.
    var findsDefaultIDs: Bool { get }

    /// Fails if the KMS cannot accept a credential of this form. It sends no request, and `authenticate` includes it.
    func checkForm(of credential: Secret) throws(BackendError)

    /// Verifies `credential` at the KMS and keeps it for the calls that follow. An empty one: the certificate that the
    /// transport shows is the credential.
    func authenticate(_ credential: Secret, deadline: Deadline) throws(BackendError)

    /// Reads the backend's own credential files again, so that workers forked from now on inherit their content.
    func reloadCredentialFiles()

    /// What `kmsctl doctor` reports about the last successful `authenticate`; nil: only that it succeeded.
    var loginReport: LoginReport? { get }

    /// Ends the session at the KMS and forgets the credential.
    func signOut(deadline: Deadline)

    /// Ends the session at the KMS and keeps the credential, with which the next call begins another one.
    ///
    /// Neither this nor `signOut` ends a session that another process may be using, or asks a KMS that did not answer
    /// when it was last asked.
    func endSession(deadline: Deadline)

    /// Whether the KMS answers at all; needs no credential.
    func health(deadline: Deadline) throws(BackendError)

    /// Keeps a connection open and the login current, without a request that the KMS bills.
    ///
    /// - Returns: the milliseconds after which the login needs the next call; nil if it needs none.
    func keepReady(deadline: Deadline) throws(BackendError) -> Int?

    /// Lets the next login reach the KMS, although that has refused the credential before.
    func forgetRefusedLogins()

    // MARK: Keys

    /// One page of what the credential may see. `page` is nil for the first and then what the last answer gave.
    func listKeys(
        matching query: KeyQuery, page: PageToken?, deadline: Deadline
    ) throws(BackendError) -> KeyPage

    /// The objects of one entry of the setting `keys`; empty if there are none. It needs no permission to list keys.
    func keys(named name: String, deadline: Deadline) throws(BackendError) -> [KeyDescription]

    /// The names of the private keys, for a program that loads many; nil if the KMS has no such listing.
    var keyNames: (any KeyNameListing)? { get }

    /// What `kmsctl` can do to keys through this backend; nil if it uses the KMS's API directly.
    var administration: (any KeyAdministration)? { get }

    /// False if only a search finds a key with this label, such as a key of another account.
    func lists(label: String) -> Bool

    /// False if `listKeys` answers this query with all keys.
    func canNarrow(to query: KeyQuery) -> Bool

    /// Equal for all names of one key, such as its aliases.
    func identity(of key: KeyID) -> KeyID

    /// The label or ID for a full name, such as a key's URL. Any other text is returned unchanged.
    func shortName(_ name: String) -> String

    /// The key as it is now.
    func describe(_ key: KeyID, deadline: Deadline) throws(BackendError) -> KeyDescription

    /// The operations, protections and own attributes that a new key would have; nil if it would be as specified.
    /// `isChangeable` says whether other processes will see the specification's attributes. It sends no request.
    func outcome(of specification: KeySpecification) throws(BackendError) -> KeyDescription?

    func generate(_ specification: KeySpecification, deadline: Deadline) throws(BackendError) -> KeyDescription

    /// - Parameter value: raw bytes; PKCS #1, SEC 1 or PKCS #8 of a private key; SubjectPublicKeyInfo of a public one;
    ///   DER of a certificate.
    func importKey(
        _ specification: KeySpecification, value: Secret, deadline: Deadline
    ) throws(BackendError) -> KeyDescription

    func update(_ key: KeyID, _ changes: KeyChanges, deadline: Deadline) throws(BackendError) -> KeyDescription

    /// Another key with the same material.
    func copy(
        _ key: KeyID, as specification: KeySpecification, deadline: Deadline
    ) throws(BackendError) -> KeyDescription

    func delete(_ key: KeyID, deadline: Deadline) throws(BackendError)

    /// Deletes the private half of a key pair; the public one stays.
    func deletePrivateHalf(_ key: KeyID, deadline: Deadline) throws(BackendError)

    /// The material of an exportable key, in the forms of `importKey`; of opaque objects their bytes.
    func export(_ key: KeyID, deadline: Deadline) throws(BackendError) -> Secret

    // MARK: Operations

    /// An RSA signature is as long as the modulus, one of ECDSA is DER, and one of EdDSA follows RFC 8032.
    func sign(_ request: SignatureRequest, deadline: Deadline) throws(BackendError) -> [UInt8]

    /// Verifies a signature of an algorithm that this machine's OpenSSL lacks.
    func verify(
        _ input: [UInt8], signature: [UInt8], with algorithm: SigningAlgorithm, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Bool

    /// Whether the KMS makes PSS signatures with a salt of this length in bytes. One as long as the digest is not asked
    /// for: each KMS has it.
    func takesSalt(of length: Int, _ hash: HashAlgorithm, mgf: HashAlgorithm) -> Bool

    func encrypt(
        _ plaintext: Secret, with cipher: Cipher, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Ciphertext

    /// - Throws: `invalid` for a ciphertext that does not decrypt.
    func decrypt(
        _ ciphertext: Ciphertext, with cipher: Cipher, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Secret

    /// An encryption or decryption in parts, with GCM.
    func stream(
        _ direction: CipherDirection, with cipher: Cipher, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> any CipherStream

    func mac(
        _ message: [UInt8], with algorithm: MACAlgorithm, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> [UInt8]

    func verifyMAC(
        _ mac: [UInt8], of message: [UInt8], with algorithm: MACAlgorithm, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Bool

    /// Encrypts the material of `subject`: raw bytes of a secret key, PKCS #8 of a private one.
    func wrap(
        _ subject: KeyID, with cipher: Cipher, key: KeyID, deadline: Deadline
    ) throws(BackendError) -> Ciphertext

    func unwrap(
        _ wrapped: Ciphertext, with cipher: Cipher, key: KeyID, as specification: KeySpecification, deadline: Deadline
    ) throws(BackendError) -> KeyDescription

    /// ECDH: the shared secret becomes a key.
    func agree(
        _ key: KeyID, with peer: KeyID, as specification: KeySpecification, deadline: Deadline
    ) throws(BackendError) -> KeyDescription

    func derive(
        _ key: KeyID, by derivation: Derivation, as specification: KeySpecification, deadline: Deadline
    ) throws(BackendError) -> KeyDescription
}

/// What the KMS may narrow a listing by. The caller still filters: a backend may ignore any field.
package struct KeyQuery: Hashable, Sendable {
    /// CKA_LABEL: the name of the key, or the label that is stored beside it.
    package var label: String?
    /// CKA_ID, where the KMS stores one. Only kmsd also knows the IDs that follow from public keys.
    package var storedID: [UInt8]?
    package var wantsCertificates: Bool = true
    /// Whether the search is for a name that the setting `keys` lacks, and asks the KMS anyway.
    package var isUnlisted: Bool = false

    package init(label: String? = nil, storedID: [UInt8]? = nil) {
        self.label = label
        self.storedID = storedID
    }
}

/// Where the next page begins, in the backend's own terms.
package struct PageToken: Sendable {
    package let text: String
    private var number: Int = 1

    package init(_ text: String) { self.text = text }

    /// The page after `current`; nil at the end of the list. It fails if the list would never end.
    package static func next(_ text: String?, after current: PageToken?) throws(BackendError) -> PageToken? {
        guard let text, !text.isEmpty else { return nil }
        var next = PageToken(text)
        next.number += current?.number ?? 0
        guard text != current?.text, next.number < 4_000 else {
            throw BackendError(.protocolViolation, "the KMS's list repeats a page, or has more than 4,000 pages")
        }
        return next
    }
}

package struct KeyPage: Sendable {
    package var keys: [KeyDescription]
    /// nil: this was the last page.
    package var next: PageToken?

    package init(keys: [KeyDescription], next: PageToken?) {
        self.keys = keys
        self.next = next
    }
}
