internal import KMSSupport

/// Forms of keys that OpenSSL does not read, each with the command that makes another of it.
enum ForeignForm: CaseIterable {
    case openSSH, openSSHPublic, putty, javaKeyStore, microsoftPVK, openPGP, zip

    /// By the first bytes of a file.
    init?(_ file: Secret) {
        let found = file.withBytes { bytes in
            let text = bytes.drop(while: PEM.isSpace)
            return ForeignForm.allCases.first { $0.beginnings.contains { text.starts(with: $0) } }
        }
        guard let found else { return nil }
        self = found
    }

    /// By the label of a PEM block.
    init?(label: String) {
        switch label {
        case "OPENSSH PRIVATE KEY": self = .openSSH
        case "PGP PRIVATE KEY BLOCK", "PGP PUBLIC KEY BLOCK": self = .openPGP
        default: return nil
        }
    }

    private var beginnings: [[UInt8]] {
        switch self {
        case .openSSH, .openPGP: []
        case .openSSHPublic: ["ssh-rsa ", "ssh-ed25519 ", "ecdsa-sha2-", "---- BEGIN SSH2 "].map { Array($0.utf8) }
        case .putty: [Array("PuTTY-User-Key-File-".utf8)]
        // JKS and JCEKS.
        case .javaKeyStore: [[0xFE, 0xED, 0xFE, 0xED], [0xCE, 0xCE, 0xCE, 0xCE]]
        case .microsoftPVK: [[0x1E, 0xF1, 0xB5, 0xB0]]
        case .zip: [[0x50, 0x4B, 0x03, 0x04]]
        }
    }

    var error: KeyFileError {
        switch self {
        case .openSSH:
            KeyFileError(
                "is an OpenSSH private key with a passphrase, or of an unsupported type",
                advice: "Remove the passphrase from a copy: cp FILE COPY && ssh-keygen -p -N '' -f COPY; then use COPY."
            )
        case .openSSHPublic:
            KeyFileError(
                "is an OpenSSH public key",
                advice: "Convert it: ssh-keygen -e -m PKCS8 -f FILE >NEW; then use NEW. The private key is in another"
                    + " file.")
        case .putty:
            KeyFileError(
                "is a PuTTY private key", advice: "Convert it: puttygen FILE -O private-openssh -o NEW; then use NEW.")
        case .javaKeyStore:
            KeyFileError(
                "is a Java key store (JKS)",
                advice: "Convert it: keytool -importkeystore -srckeystore FILE -destkeystore NEW.p12 -deststoretype"
                    + " pkcs12; then use NEW.p12.")
        case .microsoftPVK:
            KeyFileError(
                "is a private key in Microsoft's PVK format",
                advice: "Convert it: openssl rsa -inform PVK -in FILE -out NEW; then use NEW.")
        case .openPGP:
            KeyFileError("contains an OpenPGP key", advice: "OpenPGP keys have no X.509 form. Use another key.")
        case .zip: KeyFileError("is a ZIP archive", advice: "Unpack it (unzip FILE), and use the file in it.")
        }
    }
}
