// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSRenewal
import KMSSupport

/// An installation: one site's files at one server. It also has the members of its `Site`.
@dynamicMemberLookup
package struct InstalledSite {
    /// How kmsctl knows of it.
    package enum Origin {
        /// An adoption has edited the server's configuration. It is unverified after an interrupted command.
        case adopted(isVerified: Bool)
        /// A command has added it, and the operator edits the server's configuration.
        case added
        /// The configuration names a file KEY.pem in kmsctl's directory. It follows the key's stored chain.
        case joined
        /// Another file in kmsctl's directory, whose record is lost.
        case unrecorded
        /// A container's variable names it.
        case container
        /// Only the server's configuration names it, so the operator maintains its files.
        case configuration(ForeignKey)
    }

    /// What the server's configuration shows of a key that kmsctl does not manage.
    package struct ForeignKey {
        /// Nil if it does not show where the key is.
        package let isInKMS: Bool?
        package let reference: ReferenceURI?
        package let label: String?

        package init(isInKMS: Bool?, reference: ReferenceURI?, label: String?) {
            self.isInKMS = isInKMS
            self.reference = reference
            self.label = label
        }
    }

    /// It is unique among the managed installations, and labels the metrics.
    package let name: String
    package var site: Site
    package let server: ServerName
    package let origin: Origin
    /// The real paths that its server should use. They are equal if one file has both key reference and chain.
    package let certificateFile: String
    package let keyFile: String
    /// False if a variable or inline data supplies the certificate.
    package var hasCertificateFile: Bool = true
    /// The operator's certificate file from before an adoption, and the last certificate that came from it.
    package var originalFile: String?
    package var originalFingerprint: String?
    /// The server's name in the KMS at its adoption, and whether that has enabled the timer.
    package var adoptedBy: String?
    package var usesTimer: Bool = false
    /// Whether another server's installation of the site answers for its renewal.
    package var isFollower: Bool = false
    /// Whether its server uses it only as a TLS client.
    package var isClient: Bool = false
    /// What its server has recorded about it. Only that kind of server reads this.
    package var record: Any?

    package init(
        _ name: String, of site: Site, at server: ServerName, origin: Origin, certificateFile: String, keyFile: String
    ) {
        self.name = name
        self.site = site
        self.server = server
        self.origin = origin
        self.certificateFile = certificateFile
        self.keyFile = keyFile
    }

    package subscript<Value>(dynamicMember path: KeyPath<Site, Value>) -> Value { site[keyPath: path] }

    package subscript<Value>(dynamicMember path: WritableKeyPath<Site, Value>) -> Value {
        get { site[keyPath: path] }
        set { site[keyPath: path] = newValue }
    }

    /// Whether kmsctl is responsible for what it serves.
    package var isManaged: Bool { foreignKey == nil }
    package var isAdopted: Bool { if case .adopted = origin { true } else { false } }
    package var isJoined: Bool { if case .joined = origin { true } else { false } }
    var foreignKey: ForeignKey? { if case .configuration(let key) = origin { key } else { nil } }
    /// A key that is unreadable, or that a variable selects, may be in the KMS.
    package var usesKMS: Bool { foreignKey?.isInKMS != false }
    package var hasCombinedFile: Bool { certificateFile == keyFile }

    /// The name for people.
    package var title: String { (site.hosts.first ?? name) + (server.label.map { " (\($0))" } ?? "") }

    /// Whether the stored chain replaces the installed one only if it is newer, or was chosen on purpose.
    var followsOnlyNewerChains: Bool {
        if case .container = origin { return site.followsURL }
        return site.store?.chainFile == nil || site.followsURL
    }

    /// Whether its certificate came from the operator's file, and not from a store.
    package var servesOriginal: Bool {
        guard hasCombinedFile else { return true }
        guard let originalFingerprint, !site.isSelfRenewed else { return false }
        return (try? CertificateChain(file: certificateFile))?.fingerprint == originalFingerprint
    }

    /// Whether its certificate came from elsewhere than the KMS.
    package var hasOwnCertificate: Bool {
        if site.store?.chainFile != nil { return true }
        return !site.needsStoredChain && (isFollower || servesOriginal)
    }

    package var renewalState: RenewalState {
        get throws {
            try RenewalState(
                directory: site.stateDirectory, key: site.key ?? name,
                scope: [site.isSelfRenewed ? site.slot : nil, site.store?.chainFile])
        }
    }

    /// The error for an option that needs self-renewal.
    package var notSelfRenewed: CommandFailure {
        let remedy =
            if site.followsURL {
                "It follows a published chain. Renew it on the server that publishes it."
            } else if site.followsStore {
                "It follows its stored chain. Run `kmsctl cert renew` on the machine that renews it, or `kmsctl cert import`."
            } else {
                "To let the renewer renew it, run `kmsctl site add \(title.shellWord) --challenge http` there, or else see self-renewal.md. For another CA, use `kmsctl cert request`."
            }
        return CommandFailure(.input, "sync does not renew \(title)", remedy: remedy)
    }

}
