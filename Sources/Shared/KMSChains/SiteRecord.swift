// SPDX-License-Identifier: Apache-2.0
import OpenSSLCrypto

/// What makes a stored chain a site: who renews it, and at which CA. Each later chain inherits it.
package struct SiteRecord: Equatable, Sendable {
    package enum Renewal: String, Codable, Sendable {
        /// The group's renewer stores each certificate.
        case renewer
        /// One web server renews it into a local file, so the stored chain becomes outdated.
        case server
        /// An operator or another program supplies the certificates.
        case manual

        /// A server cannot update the record. So its reports show whether a later adoption has changed its own renewal.
        package func corrected(isSelfRenewed: Bool?) -> Renewal {
            guard self != .renewer, let isSelfRenewed else { return self }
            return isSelfRenewed ? .server : .manual
        }
    }

    /// The start of `site rotate --compromised`, by which a later run resumes it.
    package struct Compromise: Codable, Equatable, Sendable {
        /// The SHA-256 of the public key of the newest version at that time.
        package let publicKey: String
        /// In seconds since 1970.
        package let time: Int64

        package init(publicKey: String, time: Int64) {
            self.publicKey = publicKey
            self.time = time
        }
    }

    /// The site's CA, if its key is in the KMS. This only informs; the renewer's `Grant` decides what is certified.
    package struct Issuer: Codable, Equatable, Sendable {
        package let name: String
        /// The CA's subject, as `CertificateChain.issuerName` has it.
        package let subject: String
        package let isForClient: Bool

        package init(name: String, subject: String, isForClient: Bool) {
            self.name = name
            self.subject = subject
            self.isForClient = isForClient
        }
    }

    package var renewal: Renewal
    package var issuer: Issuer?
    /// The web server whose adoption stored it.
    package var adoptedBy: String?
    /// The CA's directory, and what to ask it for.
    package var acmeServer: String?
    package var preferences: OrderPreferences = OrderPreferences()
    /// Whether the server that adopted it had a fallback KMS.
    package var hasFallback: Bool?
    /// The names of its next certificate, if they differ from the chain's.
    package var wantedNames: [String]?
    /// Whether HTTP-01 cannot validate its names.
    package var needsDNS: Bool?
    package var compromise: Compromise?

    package init(_ renewal: Renewal) { self.renewal = renewal }

    /// Whether the web servers answer the CA's HTTP challenges for it.
    package var usesHTTPChallenge: Bool { renewal == .renewer && issuer == nil && needsDNS != true }

    package var isForClient: Bool { issuer?.isForClient == true }

    /// Whether the site's own CA is named as the chain's issuer.
    package func isFromOwnCA(_ chain: CertificateChain) -> Bool {
        issuer.map { $0.subject == chain.issuerName } ?? false
    }
}

extension SiteRecord: Codable {
    private enum CodingKeys: CodingKey {
        case renewal, issuer, adoptedBy, acmeServer, hasFallback, wantedNames, needsDNS, compromise
    }

    package init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: CodingKeys.self)
        renewal = try members.decode(Renewal.self, forKey: .renewal)
        issuer = try members.decodeIfPresent(Issuer.self, forKey: .issuer)
        adoptedBy = try members.decodeIfPresent(String.self, forKey: .adoptedBy)
        acmeServer = try members.decodeIfPresent(String.self, forKey: .acmeServer)
        hasFallback = try members.decodeIfPresent(Bool.self, forKey: .hasFallback)
        wantedNames = try members.decodeIfPresent([String].self, forKey: .wantedNames)
        needsDNS = try members.decodeIfPresent(Bool.self, forKey: .needsDNS)
        compromise = try members.decodeIfPresent(Compromise.self, forKey: .compromise)
        preferences = try OrderPreferences(from: decoder)
    }

    package func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encode(renewal, forKey: .renewal)
        try members.encodeIfPresent(issuer, forKey: .issuer)
        try members.encodeIfPresent(adoptedBy, forKey: .adoptedBy)
        try members.encodeIfPresent(acmeServer, forKey: .acmeServer)
        try members.encodeIfPresent(hasFallback, forKey: .hasFallback)
        try members.encodeIfPresent(wantedNames, forKey: .wantedNames)
        try members.encodeIfPresent(needsDNS, forKey: .needsDNS)
        try members.encodeIfPresent(compromise, forKey: .compromise)
        try preferences.encode(to: encoder)
    }
}

extension CertificateChain {
    private static var placeholderName: NameAttribute { .commonName("kmsctl placeholder") }
    private static var placeholderBackdating: Int64 { 3_600 }

    /// A certificate that NGINX loads, and that no client accepts. It stands in until a site's first real one.
    package static func placeholder(for publicKeyInfo: [UInt8], names: [AlternativeName], rules: CertificateRules)
        throws -> CertificateChain
    {
        let context = rules.context
        let draft = try CertificateDraft(
            serialNumber: CertificateDraft.serialNumber(bytes: 8, in: context), subject: [placeholderName],
            notBefore: rules.now - placeholderBackdating, notAfter: rules.now + 365 * 86_400,
            publicKey: PublicKey(subjectPublicKeyInfo: publicKeyInfo, in: context),
            extensions: [.isNoAuthority] + (names.isEmpty ? [] : [.alternativeNames(names)]))
        let leaf = try draft.signed(
            by: PrivateKey.generateEC(.nistP256, in: context), .sha256, issuer: nil, in: context)
        return try CertificateChain(leaf, candidates: [], in: context)
    }

    package var isPlaceholder: Bool {
        leaf.namesIssuer(leaf) && NameAttribute.all(of: leaf.subject) == [Self.placeholderName]
    }

    /// When it was made, as far as it says.
    package var issuedAt: Int64 { validity.lowerBound + (isPlaceholder ? Self.placeholderBackdating : 0) }

    /// Whether it is a CA's. `openssl req -x509` marks a server's self-signed certificate as one too.
    package var isAuthority: Bool {
        leaf.isAuthority && notes.site == nil && names.isEmpty
            && NameAttribute.all(of: leaf.subject)?.contains(.commonName("localhost")) != true
    }

    /// The names that a CA has certified. A placeholder has none.
    package var issuedNames: [AlternativeName] { isPlaceholder ? [] : names }
}
