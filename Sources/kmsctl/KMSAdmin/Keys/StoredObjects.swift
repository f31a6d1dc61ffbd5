import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSClient
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// Keys and certificates of the KMS as agents need them.
extension KeyManager {
    /// A security object that may be used.
    ///
    /// - Throws: an absence when it is not to be seen, disabled, or at the end of its life.
    package func usableObject(_ name: String) throws -> Sobject {
        let object: Sobject
        do {
            object = try servedObject(name)
        } catch let failure as CommandFailure where failure.code == .notFound {
            throw CommandFailure(
                .notFound, "the KMS has no object \"\(name)\", or the app has no access to it", cause: .unseen(name),
                remedy: remedies.unseenKey)
        }
        let state = object.state ?? .active
        let remedy = "Make it usable again, or specify another object for the host."
        switch state {
        case .active: break
        case .preActive:
            throw CommandFailure(
                .data, "\"\(name)\" is not active yet", remedy: "Activate it, or wait for its activation date.")
        case .deactivated, .compromised, .destroyed, .deleted:
            throw CommandFailure(
                .data, "\"\(name)\" is in state \(state.rawValue)", cause: .ended(name), remedy: remedy)
        }
        guard object.enabled else {
            throw CommandFailure(.data, "\"\(name)\" is disabled", cause: .ended(name), remedy: remedy)
        }
        return object
    }

    /// The certificates of an object: one of type CERTIFICATE is one, any other may hold a chain.
    package func certificates(_ object: Sobject, _ name: String, _ context: LibraryContext) throws -> [Certificate] {
        var bytes: [UInt8]
        if object.objType == .certificate, let value = object.value {
            bytes = Array(value)
        } else if object.objType == .opaque || object.objType == .secret {
            bytes = try export(object.descriptor(name)).withBytes { Array($0) }
        } else {
            throw CommandFailure(
                .data,
                "\"\(name)\" is not a certificate but \(object.unknownValues[.objType] ?? object.objType.rawValue)",
                remedy: "Import the certificate: kmsctl cert import.")
        }
        do {
            return try KeyFile.withCertificates(Secret(copying: &bytes), in: context).chain(in: context)
        } catch {
            throw CommandFailure(
                .data, "\"\(name)\" is not a complete chain: it \(error)",
                remedy: (error as? KeyFileError)?.remedy(for: "FILE")
                    ?? "Import it again from a file that contains only complete PEM certificates.")
        }
    }

    package func checkExportable(_ key: Sobject, _ name: String) throws {
        guard !key.keyOps.contains(.export) else { return }
        throw CommandFailure(
            .refused, "\"\(name)\" is not exportable",
            remedy: remedies.export + " Or keep the key in the KMS, and use the PKCS#11 module with NGINX.")
    }

    /// A private key, out of the KMS.
    package func exportKey(_ descriptor: SobjectDescriptor, _ context: LibraryContext) throws -> PrivateKey {
        do {
            return try PrivateKey(der: try export(descriptor), in: context)
        } catch let error as CryptoError {
            throw CommandFailure(.data, "the exported key cannot be used: \(error)")
        }
    }
}
