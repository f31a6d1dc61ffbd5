// SPDX-License-Identifier: Apache-2.0

/// What a web server's sync or a renewer's run tells kmsd. Every field is the sender's claim, and may be false.
///
/// The sender is the app that is logged in, so a report cannot describe another server.
package struct ServerReport: Codable, Equatable, Sendable {
    package enum Role: String, Codable, Sendable { case server, renewer }

    package struct Site: Codable, Hashable, Sendable {
        /// The name of its key in the KMS.
        package var key: String
        /// The first server name.
        package var name: String
        /// The certificate that clients get. A renewer reports the stored one.
        package var serial: String?
        package var notBefore: Int64?
        package var notAfter: Int64?
        /// The SHA-256 of that certificate's SubjectPublicKeyInfo, in hexadecimal. It identifies the key's version.
        package var publicKey: String?
        /// A state of `kmsctl nginx status`, or a renewer's `ok` or `failed`.
        package var state: String
        package var isFailure: Bool
        package var cause: String?
        /// Whether the server gets its certificates by itself, and not from the stored chain.
        package var hasOwnCertificate: Bool?
        /// Whether the server's sync renews it; nil if the server has not adopted it.
        package var isSelfRenewed: Bool?
        /// Whether a second KMS signs with its key during an outage.
        package var hasFallback: Bool?
        /// Whether the renewer has had no successful order with today's names and settings.
        package var isUnproven: Bool?
        /// The time of the last such order.
        package var provenAt: Int64?
        /// The certificate's names that none of the site's `server` blocks has. A full list may lack some.
        package var unusedNames: [String]?
        /// The type of the certificate's key, such as P-384.
        package var keyType: String?
        /// The families to which the server can change the site's key, as in "EC RSA"; nil if its kmsctl does not say.
        package var keyFamilies: String?
        /// The program that serves it; nil for NGINX.
        package var service: String?

        package init(key: String, name: String, state: String, isFailure: Bool) {
            self.key = key
            self.name = name
            self.state = state
            self.isFailure = isFailure
        }

        /// Whether a `server` block names its file.
        package var isInUse: Bool { state != "unused" }

        private enum CodingKeys: String, CodingKey {
            case key, name, serial, state, cause, service
            case notBefore = "not_before"
            case notAfter = "not_after"
            case publicKey = "public_key"
            case isFailure = "failure"
            case hasOwnCertificate = "own_certificate"
            case isSelfRenewed = "self_renewed"
            case hasFallback = "fallback"
            case isUnproven = "unproven"
            case provenAt = "proven_at"
            case unusedNames = "unused_names"
            case keyType = "key_type"
            case keyFamilies = "key_families"
        }
    }

    /// What the server answers to the CA's HTTP challenges.
    package struct Challenges: Codable, Equatable, Sendable {
        package var thumbprint: String
        /// The names for which it answers although it serves no certificate with them, as for a new site.
        package var newNames: [String]

        package init(thumbprint: String, newNames: [String]) {
            self.thumbprint = thumbprint
            self.newNames = newNames
        }

        private enum CodingKeys: String, CodingKey {
            case thumbprint
            case newNames = "new_names"
        }
    }

    /// A KMS that signs for the server while another one is unavailable.
    package struct SecondKMS: Codable, Equatable, Sendable {
        package var endpoint: String
        /// Why it would not sign.
        package var problem: String?

        package init(endpoint: String, problem: String?) {
            self.endpoint = endpoint
            self.problem = problem
        }
    }

    package var role: Role
    /// The machine's host name. It tells apart the clones and the pods that share an app.
    package var host: String
    /// kmsctl's version.
    package var version: String
    package var sites: [Site] = []
    package var challenges: Challenges?

    /// Whether NGINX would start again; nil if that was not tested.
    package var starts: Bool?
    /// True if the machine has only services, and so answers no challenge.
    package var lacks_nginx: Bool?
    /// Its standbys, nodes and fallbacks; nil if its kmsctl does not report them.
    package var second_kms: [SecondKMS]?
    /// The problems that `kmsctl status` shows on that machine; nil if its kmsctl does not report them.
    package var findings: [Finding]?
    /// Why that machine's status does not say ok for its sites, although they have not failed.
    package var doubts: [Finding]?
    /// The public key digests of the KMS keys that NGINX uses besides `sites`. A list of the greatest length may lack some.
    package var unmanaged_keys: [String]?
    /// True if the report has come back with a backup, and else nil. No sender sets it.
    package var predates_restore: Bool?
    /// The entry of `unmanaged_keys` for keys whose certificate sync cannot read, such as a path with a variable.
    package static var unidentifiedKey: String { "unknown" }

    /// The route that takes it with PUT.
    package static var path: String { "/sys/v1/fleet/report" }
    package static var maxSites: Int { 5_000 }
    /// The longest text of any field, in bytes.
    package static var maxTextBytes: Int { 256 }

    package init(_ role: Role, host: String, version: String) {
        self.role = role
        self.host = host
        self.version = version
    }
}
