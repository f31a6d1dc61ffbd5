package import KMSSupport

/// What programs need that cannot ask for a passphrase.
extension KeyFile {
    /// The certificate of a TLS client or server, and its key.
    package struct Identity: Sendable {
        package let key: FoundKey
        /// Its own certificate first; never empty.
        package let chain: [Certificate]
    }

    /// A file that must have certificates.
    package static func withCertificates(
        _ bytes: Secret, in context: LibraryContext
    ) throws(KeyFileError) -> KeyFile {
        let file = try opened(bytes, in: context) { $0.certificates.isEmpty }
        guard !file.certificates.isEmpty else { throw file.lacks("certificate") }
        return file
    }

    /// A file that must have a private key.
    package static func withPrivateKey(_ bytes: Secret, in context: LibraryContext) throws(KeyFileError) -> KeyFile {
        let file = try opened(bytes, in: context) { $0.privateKeys.isEmpty }
        guard !file.privateKeys.isEmpty else { throw file.lacks("private key") }
        return file
    }

    /// Some programs write PKCS #12 with an empty passphrase.
    private static func opened(
        _ bytes: Secret, in context: LibraryContext, if isLacking: (KeyFile) -> Bool
    ) throws(KeyFileError) -> KeyFile {
        var file = try KeyFile(bytes, in: context)
        if isLacking(file), file.isLocked { try file.tryUnlocking(noPassphrase, in: context) }
        return file
    }

    /// The certificates in the order of `chain(of:in:)`. A key in the file says which certificate is the server's.
    package func ownChain(in context: LibraryContext) throws(CryptoError) -> [Certificate] {
        if let identity = try identity(with: privateKeys, in: context) { return identity.chain }
        return try chain(in: context)
    }

    /// The first of these keys that one of this file's certificates is for; nil: there is none.
    package func identity(with keys: [FoundKey], in context: LibraryContext) throws(CryptoError) -> Identity? {
        for key in keys {
            let chain = try chain(of: key, in: context)
            if !chain.isEmpty { return Identity(key: key, chain: chain) }
        }
        return nil
    }
}
