import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSClient
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// A security object as kmsctl shows it; the names of the JSON are the API's where it has one.
package struct KeyView: Encodable {
    package var kid: String?
    package var name: String?
    package var description: String?
    var obj_type: String
    var key_size: Int?
    var elliptic_curve: String?
    var parameter_set: String?
    var key_ops: [String]
    package var enabled: Bool
    package var state: String?
    package var origin: String?
    var public_only: Bool
    var never_exportable: Bool?
    /// Base64 of the DER SubjectPublicKeyInfo.
    package var pub_key: String?
    /// Base64 of a certificate's DER.
    package var certificate: String?
    /// Of a certificate.
    package var subject: String?
    /// When a certificate ends.
    package var not_after: String?
    /// When the last of a key's active certificates expires. Only `key list` sets it.
    package var certificate_not_after: String?
    /// Whether the key may have a later certificate than this one.
    var outdated: Bool?
    /// The last use, or "never"; nil if the KMS does not track it.
    package var last_used: String?
    package var group_id: String?
    /// The group's name.
    package var group: String?
    package var created_at: String?
    var activation_date: String?
    package var deactivation_date: String?
    /// When a scheduled deletion is due.
    package var deletion_date: String?
    /// True, or absent.
    package var deleted: Bool?
    /// CKA_ID in hexadecimal.
    package var id: String?
    /// CKA_LABEL.
    package var label: String?
    var pkcs11_uri: String?
    /// The command that writes a private key's reference.
    var reference_command: String?
    /// The NGINX directive for that reference.
    var nginx_reference: String?
    /// NGINX's line for a private key, by OpenSSL's engine.
    package var nginx: String?
    /// By OpenSSL's provider, for NGINX 1.29 and later.
    var nginx_store: String?
    /// The two NGINX directives of the site that has this key.
    var nginx_site: [String]?
    /// The further lines that NGINX needs for a key with one padding.
    var nginx_tls: String?
    /// The KMS's name of the key's fixed algorithm.
    var algorithm: String?

    /// - Parameters:
    ///   - token: the label of the token that the object is in, for its URI.
    ///   - isOnlyToken: programs see no other one.
    ///   - group: the name of its group.
    package init(_ key: Sobject, token: String, isOnlyToken: Bool = true, group: String?) {
        kid = key.kid
        name = key.name
        description = key.description
        obj_type = key.unknownValues[.objType] ?? key.objType.rawValue
        key_size = key.keySize
        elliptic_curve = key.ellipticCurve?.rawValue ?? key.unknownValues[.ellipticCurve]
        parameter_set = ParameterSet.of(key.objType, bits: key.keySize)?.name
        key_ops = KeyOperation.allCases.filter(key.keyOps.contains).map(\.rawValue) + key.keyOps.unknown
        enabled = key.enabled
        state = key.state?.rawValue ?? key.unknownValues[.state]
        origin = key.origin?.rawValue ?? key.unknownValues[.origin]
        public_only = key.publicOnly
        never_exportable = key.neverExportable
        pub_key = key.pubKey?.base64EncodedString()
        certificate = key.objType == .certificate ? key.value?.base64EncodedString() : nil
        let facts = key.objType == .certificate ? key.value.flatMap { CertificateFacts(der: Array($0)) } : nil
        subject = facts?.subject
        not_after = facts.map { Timestamp(seconds: $0.validity.upperBound).rfc3339 }
        if key.chainStanding != .current { outdated = true }
        last_used = key.lastusedAt?.asLastUse
        group_id = key.groupID
        self.group = group
        created_at = key.createdAt?.rfc3339
        activation_date = key.activationDate?.rfc3339
        deactivation_date = key.deactivationDate?.rfc3339
        deletion_date = key.scheduledDeletion?.date.rfc3339
        if key.isDeleted { deleted = true }
        let publicKey = facts?.publicKeyInfo ?? key.pubKey.map(Array.init)
        let names = PKCS11Names(key, publicKey: publicKey, token: token, isOnlyToken: isOnlyToken)
        id = names.id.map(Hex.text)
        label = names.label
        pkcs11_uri = names.uri
        nginx = names.nginx
        nginx_store = names.nginxStore
        nginx_tls = nginx == nil ? nil : key.rsa?.binding?.nginxDirectives
        guard isPrivate, let name else { return }
        let hint = ReferenceHint(name: name, kid: kid, slot: isOnlyToken ? nil : token)
        (reference_command, nginx_reference) = (hint.command, hint.directive)
    }

    package var kindName: String {
        obj_type == ObjectType.certificate.rawValue || !public_only ? obj_type : "\(obj_type) public"
    }

    package var isCertificate: Bool { obj_type == ObjectType.certificate.rawValue }

    package var isPrivate: Bool { nginx_store != nil }

    private var originText: String? {
        switch origin {
        case "FortanixHSM": "generated in the KMS"
        case "External": "imported"
        default: origin
        }
    }

    /// The key reference as PEM; nil if this is no private key.
    package func reference() throws -> String? {
        guard let pkcs11_uri, isPrivate else { return nil }
        // RFC 7512 allows vendor attributes in the query, and Base64 needs no escaping there.
        return try KeyReference.pem(uri: pkcs11_uri + (pub_key.map { "?x-public-key=" + $0 } ?? ""))
    }

    /// Whether the object is worth stealing.
    package var isSecret: Bool { !public_only && obj_type != ObjectType.certificate.rawValue }

    package var sizeName: String? { elliptic_curve ?? parameter_set ?? key_size.map { "\($0)" } }

    package var stateName: String? {
        guard enabled else { return "disabled" }
        return outdated == true ? "outdated" : state
    }

    private var exportName: String? {
        if key_ops.contains(KeyOperation.export.rawValue) { return "yes" }
        return never_exportable.map { $0 ? "never" : "no, but it was" }
    }

    /// Records that this is the key of a site with these files.
    package mutating func setSite(certificateFile: String, keyFile: String) {
        nginx_site = ["ssl_certificate \(certificateFile);", "ssl_certificate_key \(keyFile);"]
    }

    /// Sync would no longer maintain a site that named its key in another way, so only its own lines are shown.
    private var nginxRows: [(String, String?)] {
        if let nginx_site { return nginx_site.map { ("NGINX", $0) } + [("NGINX needs", nginx_tls)] }
        return [
            ("Reference", reference_command),
            ("NGINX", nginx_reference),
            ("NGINX needs", nginx_tls),
            ("With an engine", nginx),
            ("With pkcs11-provider", nginx_store),
        ]
    }

    package var text: String {
        let rows: [(String, String?)] = [
            ("Name", name),
            ("Kid", kid),
            ("Description", description),
            ("Type", [kindName, sizeName].compactMap { $0 }.joined(separator: " ")),
            ("Algorithm", algorithm),
            ("Operations", key_ops.joined(separator: " ")),
            ("State", stateName),
            ("Origin", originText),
            ("Exportable", exportName),
            ("Subject", subject),
            ("Valid until", not_after),
            ("Group", group.map { name in group_id.map { "\(name) (\($0))" } ?? name } ?? group_id),
            ("Created", created_at),
            ("Last used", last_used),
            ("Active from", activation_date),
            ("Active until", deactivation_date),
            ("Deletion", deletion_date),
            ("CKA_ID", id),
            ("CKA_LABEL", label),
            ("PKCS#11 URI", pkcs11_uri),
        ]
        return Table.list(rows + nginxRows)
    }
}

extension Timestamp {
    /// The API reports the year 1970 for an object or app that was never used.
    package var asLastUse: String { seconds == 0 ? "never" : rfc3339 }
}
