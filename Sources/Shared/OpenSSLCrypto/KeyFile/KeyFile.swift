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
    /// Whether the PEM blocks are part of another document, such as a configuration file.
    package internal(set) var hasOtherText: Bool = false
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
        let text = PlainText.utf8(bytes)
        guard text.withBytes({ $0.contains { !PEMText.isSpace($0) } }) else { throw .empty }
        if let form = ForeignForm(text) { throw form.error }
        let (blocks, hasOtherText) = try PEMText.blocks(in: text)
        self.hasOtherText = hasOtherText
        for (index, block) in blocks.enumerated() { try add(block, number: index + 1, in: context) }
        guard blocks.isEmpty, !add(text, in: context) else { return }
        guard let decoded = PEMText.block(ofBase64: text)?.content(in: context)?.bytes else { throw .unknown }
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

    private mutating func add(
        _ block: PEMText.Block, number: Int, in context: LibraryContext
    ) throws(KeyFileError) {
        guard let content = block.content(in: context) else {
            throw .damaged("PEM block \(number) is not base64 between BEGIN and END, or is cut off")
        }
        if let form = ForeignForm(label: block.label) {
            guard form == .openSSH, let key = OpenSSHKey.read(content.bytes, in: context) else { throw form.error }
            privateKeys.append(key)
        } else if block.label == "PKCS#11 PROVIDER URI" {
            // Trying each decoder on a key reference takes two milliseconds.
            others.append(block.label)
        } else if content.isEncrypted {
            locked.append(.traditionalKey(block.text))
        } else if !add(content.bytes, label: block.label, in: context) {
            guard !block.isOfKnownKind else {
                throw .damaged("PEM block \(number) cannot be read as \(block.label)")
            }
            others.append(block.label)
        }
    }
}
