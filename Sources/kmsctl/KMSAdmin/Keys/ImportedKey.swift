import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSChains
import KMSSupport
import OpenSSLCrypto

/// The key that a file is imported for, and what else is in it.
package struct ImportedKey {
    /// Type, size and value.
    package var material = SobjectRequest()
    package var isPrivate = false
    /// The SubjectPublicKeyInfo, comparable with `Sobject.publicKeyInfo`. It is empty if this OpenSSL lacks the algorithm.
    package private(set) var publicKeyInfo: [UInt8] = []
    /// Its own certificate.
    package var certificate: Certificate?
    /// What the user should know of the rest.
    package var notes: [String] = []

    /// - Parameter path: for messages.
    package init(_ file: KeyFile, path: String) throws {
        do throws(CryptoError) {
            let context = try ToolContext.get()
            if let key = file.privateKeys.first {
                try take(key, context)
                certificate = try file.chain(of: key, in: context).first
            } else if let info = file.publicKeys.first {
                set(try PublicKey(subjectPublicKeyInfo: info, in: context).kind(), Secret(info))
                publicKeyInfo = PublicKey.normalized(info, in: context)
            }
        } catch {
            throw CommandFailure(
                .input, "\(path): \(error)",
                remedy: "Use a complete, intact key file of a type that `kmsctl key generate --help` lists.")
        }
        guard material.value != nil else { throw Self.missing(file, path) }
        let count = isPrivate ? file.privateKeys.count : file.publicKeys.count
        if count > 1 {
            notes.append(
                "\(path) has \(count) \(isPrivate ? "private" : "public") keys; only the first is imported. Put each of the"
                    + " others into a file of its own")
        }
    }

    private mutating func take(_ found: FoundKey, _ context: LibraryContext) throws(CryptoError) {
        let key = try found.privateKey(in: context)
        guard key.isConsistent() else { throw CryptoError("the components of the private key are inconsistent") }
        isPrivate = true
        if key.obstacle == nil { publicKeyInfo = PublicKey.normalized(try key.subjectPublicKeyInfo(), in: context) }
        set(key.kind, try key.der())
        guard found.isForPSSOnly else { return }
        var options = RSAOptions()
        options.signaturePolicy = [.init(padding: .init("PSS"))]
        material.rsa = options
        notes.append("the key is for RSA-PSS only (id-RSASSA-PSS), so the KMS will reject other signature schemes")
    }

    private mutating func set(_ kind: KeyKind, _ der: Secret) {
        material.objType = kind.objectType
        (material.ellipticCurve, material.keySize) = (kind.curve, kind.curve == nil ? kind.bits : nil)
        material.value = der.withBytes { Data($0) }
    }

    private static func missing(_ file: KeyFile, _ path: String) -> CommandFailure {
        let remedy =
            file.certificates.isEmpty
            ? "Specify the private key file." : "Use: kmsctl cert import NAME --file \(path)."
        return KeyFileInput.failure(file.lacks("key"), path, remedy: remedy)
    }
}
