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
        let (bytes, content): (Secret, Secret)
        do {
            var file = try GivenFile(path: path)
            (bytes, content) = (Secret(file.bytes), file.takeContent())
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
        } else if let (uri, _) = KeyReference.first(in: content) {
            // OpenSSL gets the bytes, in which it allows only a mark of UTF-8.
            let raw = bytes.withBytes { Secret($0.trimmingPrefix([0xEF, 0xBB, 0xBF])) }
            self = .reference(uri: uri, isReadableByOpenSSL: KeyReference.first(in: raw)?.isReadableByOpenSSL == true)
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
        return MasterKeyFormat.matches(file.takeContent())
    }

    /// The URI in a file that is known to have no private key.
    package static func referenceURI(inFile path: String) -> String? {
        guard var file = try? GivenFile(path: path) else { return nil }
        return KeyReference.first(in: Secret(copying: &file.bytes))?.uri
    }
}
