// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import KMSModel

/// A group's renewer, as the KMS describes it to the web servers.
///
/// kmsd and DSM have it in the metadata of an opaque object. Transit has it in the notes of one key's chain.
package struct RenewerRecord: Codable, Equatable, Sendable {
    /// The renewer's machine, for messages.
    package var host: String
    /// The thumbprint of its ACME account (RFC 7638).
    package var thumbprint: String
    /// The CA of new sites, and of adopted ones whose CA is unknown.
    package var acmeServer: String
    /// Whether it has a DNS provider.
    package var usesDNS: Bool
    /// The web servers' port at which the CA's HTTP challenges arrive.
    package var httpPort: UInt16
    private var importedKeys: ImportedKeyPolicy?
    /// Whether it only issues with CAs in the KMS.
    package var lacksACME: Bool?

    package var usesACME: Bool { lacksACME != true }

    package var keyPolicy: ImportedKeyPolicy { importedKeys ?? ImportedKeyPolicy(.keep) }

    package static var field: String { "kms-renewer" }
    package static var transitKey: String { "kms-renewer" }

    /// The name of the object, and of the renewer's app.
    package static func name(ofGroup group: String) -> String { group + "-renewer" }

    package init(
        host: String, thumbprint: String, acmeServer: String, usesDNS: Bool, httpPort: UInt16,
        importedKeys: ImportedKeyPolicy?
    ) {
        self.host = host
        self.thumbprint = thumbprint
        self.acmeServer = acmeServer
        self.usesDNS = usesDNS
        self.httpPort = httpPort
        self.importedKeys = importedKeys
    }

    package init?(_ object: Sobject) {
        guard object.enabled, object.isRenewerRecord else { return nil }
        self.init(text: object.customMetadata?[Self.field])
    }

    package init?(text: String?) {
        guard let text, let record = try? JSONDecoder().decode(Self.self, from: Data(text.utf8)),
            record.hasValidThumbprint
        else { return nil }
        self = record
    }

    /// The thumbprint goes into NGINX's configuration. A SHA-256 has 43 characters of base64url.
    private var hasValidThumbprint: Bool {
        thumbprint.utf8.count == 43
            && thumbprint.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-_".contains($0)) }
    }
}

extension Sobject {
    /// Whether it describes a group's renewer. Readers and the writer share this rule.
    ///
    /// The account in the record gets certificates for all of the group's names. A server file can create objects with
    /// any metadata, which a user's rotation or copy would inherit.
    package var isRenewerRecord: Bool {
        guard objType == .opaque, customMetadata?[RenewerRecord.field] != nil, creator?.user != nil else {
            return false
        }
        return links?.replaced == nil && links?.copiedFrom == nil
    }
}
