package import KMSSupport

/// What is in a file of keys and certificates, whatever it is wrapped in: PEM as people paste it, DER, PKCS #7,
/// PKCS #12, OpenSSH, and base64 of any of them.
///
/// Which form it is, is found out here; OpenSSL parses each of them.
package struct KeyFile: Sendable {
    package internal(set) var privateKeys: [FoundKey] = []
    /// DER SubjectPublicKeyInfo.
    package internal(set) var publicKeys: [[UInt8]] = []
    /// Each the DER of one X.509 certificate, in the order of the file.
    package internal(set) var certificates: [[UInt8]] = []
    /// The content of each `TRUSTED CERTIFICATE` block, by its certificate. It says what the CA is trusted for.
    var trustSettings: [[UInt8]: [UInt8]] = [:]
    /// Subjects of certificate requests.
    package internal(set) var requests: [String] = []
    /// Labels of what else there is, for example `EC PARAMETERS`.
    package internal(set) var others: [String] = []
    /// The whole file is base64 of another file, so openssl(1) cannot read it.
    var isBase64 = false
    package internal(set) var isPKCS12 = false
    /// A cipher that anybody can break protects what `unlock` opened.
    package internal(set) var hadWeakEncryption = false
    var locked: [LockedContent] = []

    init() {}

    /// - Throws: `KeyFileError` when the file is damaged or in a form that cannot be read. What needs a passphrase waits
    ///   for `unlock`.
    package init(_ bytes: Secret, in context: LibraryContext) throws(KeyFileError) {
        guard bytes.withBytes({ !$0.allSatisfy(PEM.isSpace) }) else { throw .empty }
        if let form = ForeignForm(bytes) { throw form.error }
        let blocks = try PEM.blocks(in: bytes)
        for (index, block) in blocks.enumerated() { try add(block, number: index + 1, in: context) }
        guard blocks.isEmpty, !add(bytes, in: context) else { return }
        guard let decoded = bytes.withBytes({ PEM.decode($0[...]).content }) else {
            // A pipe, or a file without a byte order mark.
            let isUTF16 = bytes.withBytes { Array($0).offset(of: "B\0E\0G\0I\0N\0") != nil }
            throw isUTF16 ? .utf16 : .unknown
        }
        do throws(KeyFileError) {
            // Each round is a quarter shorter, so the recursion ends.
            self = try KeyFile(decoded, in: context)
        } catch {
            throw error.insideBase64
        }
        isBase64 = true
    }

    /// Whether a passphrase would bring more to light.
    package var isLocked: Bool { !locked.isEmpty }

    package var isEmpty: Bool {
        privateKeys.isEmpty && publicKeys.isEmpty && certificates.isEmpty && requests.isEmpty && others.isEmpty
            && !isLocked
    }

    private mutating func add(_ block: PEM.Block, number: Int, in context: LibraryContext) throws(KeyFileError) {
        let form = ForeignForm(label: block.label)
        if let form, form != .openSSH { throw form.error }
        guard let content = block.content else {
            throw .damaged("PEM block \(number) is not base64 between BEGIN and END, or is cut off")
        }
        if let form {
            guard let key = OpenSSHKey.read(content, in: context) else { throw form.error }
            privateKeys.append(key)
        } else if block.label == KeyReference.label {
            // Trying each decoder on a key reference takes two milliseconds.
            others.append(block.label)
        } else if let cipher = block.cipher {
            locked.append(.traditionalKey(content, cipher: cipher))
        } else if !add(content, label: block.label, in: context) {
            // Other blocks, such as parameters, are passed over.
            guard
                !["CERTIFICATE", "PRIVATE KEY", "PUBLIC KEY", "REQUEST", "PKCS12"].contains(
                    where: block.label.hasSuffix)
            else { throw .damaged("PEM block \(number) cannot be read as \(block.label)") }
            others.append(block.label)
        }
    }
}
