internal import FortanixAPI
internal import KMSModel
internal import KMSStore
internal import OpenSSLCrypto

/// `key_usage`: the names of RFC 5280, without those of certificate authorities, which this plugin does not make.
enum KeyUsageName: String, WireEnum {
    case digitalSignature
    case nonRepudiation
    case keyEncipherment
    case dataEncipherment
    case keyAgreement
    case encipherOnly
    case decipherOnly

    fileprivate var bit: CertificateExtension.KeyUsage {
        switch self {
        case .digitalSignature: .digitalSignature
        case .nonRepudiation: .nonRepudiation
        case .keyEncipherment: .keyEncipherment
        case .dataEncipherment: .dataEncipherment
        case .keyAgreement: .keyAgreement
        case .encipherOnly: .encipherOnly
        case .decipherOnly: .decipherOnly
        }
    }
}

/// What the subject's key may be used for.
struct KeyUsages: Sendable {
    var usages: [KeyUsageName]
    /// Extended key usages, each once.
    private(set) var purposes: [OID]

    /// - Parameter wanted: nil for digitalSignature, with keyEncipherment for RSA.
    init(_ wanted: [KeyUsageName]?, extended: [String], for type: KeyFamily) throws(KMSError) {
        usages = wanted ?? (type == .rsa ? [.digitalSignature, .keyEncipherment] : [.digitalSignature])
        var possible: [KeyUsageName] = [.digitalSignature, .nonRepudiation]
        if type.row.operations.contains(.decrypt) { possible += [.keyEncipherment, .dataEncipherment] }
        if type.row.operations.contains(.agreeKey) { possible += [.keyAgreement, .encipherOnly, .decipherOnly] }
        for usage in usages where !possible.contains(usage) {
            throw .badRequest(
                "Field \"key_usage\": the subject's key does not support \(usage.rawValue); it supports "
                    + possible.map(\.rawValue).joined(separator: ", "))
        }
        guard usages.contains(.keyAgreement) || !usages.contains(where: { $0 == .encipherOnly || $0 == .decipherOnly })
        else { throw .badRequest("Field \"key_usage\": encipherOnly and decipherOnly need keyAgreement") }
        purposes = []
        for text in extended {
            let purpose = try KeyUsages.purpose(text)
            if !purposes.contains(purpose) { purposes.append(purpose) }
        }
    }

    var keyUsage: [CertificateExtension.KeyUsage] { usages.map(\.bit) }

    /// Those of TLS.
    var verifiablePurposes: [Certificate.Purpose] {
        (purposes.contains(.serverAuthentication) ? [.serverAuthentication] : [])
            + (purposes.contains(.clientAuthentication) ? [.clientAuthentication] : [])
    }

    private static func purpose(_ text: String) throws(KMSError) -> OID {
        switch text.lowercased() {
        case "serverauth": return .serverAuthentication
        case "clientauth": return .clientAuthentication
        case "codesigning": return .codeSigning
        case "emailprotection": return .emailProtection
        case "timestamping": return .timeStamping
        case "ocspsigning": return .ocspSigning
        case "anyextendedkeyusage": return .anyPurpose
        default:
            guard let type = OID(untrusted: text) else {
                throw .badRequest(
                    "Field \"extended_key_usage\": \(text.prefix(64).quoted) is neither a dotted object identifier nor one of "
                        + "serverAuth, clientAuth, codeSigning, emailProtection, timeStamping, OCSPSigning, "
                        + "anyExtendedKeyUsage")
            }
            return type
        }
    }
}
