// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import KMSSupport
import OpenSSLCrypto

/// What a server's key file holds.
package enum KeyFileKind: Sendable {
    /// The file of `kmsctl key reference`. Its URI can contain a PIN.
    case reference(uri: String, isReadableByOpenSSL: Bool)
    /// A file in the format of a private key, with a real public key and a placeholder as its private part.
    case hsmReference
    case privateKey
    case encrypted

    package static var privateKeyRemedy: String {
        "To keep a key in the KMS, run `kmsctl key import`, and replace the file with the output of"
            + " `kmsctl key reference`. For NGINX, `kmsctl nginx adopt` does both."
    }

    /// A real private key takes precedence over a reference in the same file.
    ///
    /// - Throws: `CommandFailure` if the file is unreadable or has no key.
    package init(path: String) throws(CommandFailure) {
        let remedy = "Specify a private key or a key reference that this user can read."
        let content: Secret
        do {
            var file = try GivenFile(path: path)
            content = Secret(copying: &file.bytes)
        } catch {
            throw CommandFailure(.input, "cannot read \(Redaction.path(path)): \(error.reason)", remedy: remedy)
        }
        guard let context = try? ToolContext.get() else { throw CommandFailure(.input, "OpenSSL cannot be used") }
        let file: KeyFile
        do {
            file = try KeyFile(content, in: context)
        } catch {
            throw KeyFileInput.failure(error, path, remedy: remedy)
        }
        if file.privateKeys.contains(where: { !$0.isHSMReference(in: context) }) {
            self = .privateKey
        } else if file.isLocked {
            self = .encrypted
        } else if let uri = Self.uri(in: content) {
            let lines = content.text.unicodeScalars.drop { $0 == "\u{FEFF}" }.split(separator: "\n")
            let begin = "-----BEGIN PKCS#11 PROVIDER URI-----".unicodeScalars
            let isReadable = lines.contains {
                $0.starts(with: begin) && $0.dropFirst(begin.count).allSatisfy { $0 <= " " }
            }
            self = .reference(uri: uri, isReadableByOpenSSL: isReadable)
        } else if !file.privateKeys.isEmpty {
            self = .hsmReference
        } else {
            throw CommandFailure(.input, "\(path) has neither a private key nor a key reference", remedy: remedy)
        }
    }

    /// Whether the file holds a private key, or a master key of kmsd.
    package static func isIrreplaceable(_ path: String) -> Bool {
        switch try? KeyFileKind(path: path) {
        case .privateKey?, .encrypted?: return true
        case .reference?, .hsmReference?: return false
        case nil: break
        }
        guard var file = try? GivenFile(path: path) else { return false }
        return MasterKeyFormat.matches(Secret(copying: &file.bytes))
    }

    /// The URI in a file that is known to have no private key.
    package static func referenceURI(inFile path: String) -> String? {
        guard var file = try? GivenFile(path: path) else { return nil }
        return uri(in: Secret(copying: &file.bytes))
    }

    /// The URI of the first reference block. It is the last element of the block's DER.
    private static func uri(in content: Secret) -> String? {
        content.withBytes { bytes -> String? in
            guard let begin = range(of: "-----BEGIN PKCS#11 PROVIDER URI-----", in: bytes[...]),
                let end = range(of: "-----END PKCS#11 PROVIDER URI-----", in: bytes[begin.upperBound...]),
                let der = Data(
                    base64Encoded: Data(bytes[begin.upperBound..<end.lowerBound]), options: .ignoreUnknownCharacters)
            else { return nil }
            let text = Array(der)
            return text.firstRange(of: "pkcs11:".utf8).map { String(decoding: text[$0.lowerBound...], as: UTF8.self) }
        }
    }

    /// `firstRange` is not specialized for bytes, and would take a twelfth of the time of a status with 1,000 sites.
    private static func range(of marker: String, in bytes: Slice<UnsafeRawBufferPointer>) -> Range<Int>? {
        let pattern = Array(marker.utf8)
        return bytes.indices.first { bytes[$0...].starts(with: pattern) }.map { $0..<$0 + pattern.count }
    }
}
