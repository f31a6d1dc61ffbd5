// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSChains
import KMSClient
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// A CA whose key is in a KMS.
package struct Authority {
    package let name: String
    package let key: Sobject
    /// Its own certificate, followed by those of its issuers, as far as they are known.
    package let certificates: [Certificate]
    package let kms: any KeyManager
    /// When all of these certificates are valid.
    package let validity: ClosedRange<Int64>
    /// The validity of the one that expires first.
    package let firstToEnd: ClosedRange<Int64>
    /// As `CertificateChain.issuerName` has it.
    package let subject: String

    package var certificate: Certificate { certificates[0] }
    /// The last of them.
    package var root: Certificate { certificates[certificates.count - 1] }

    /// - Parameter candidates: the key's certificate, its issuers, and any others.
    /// - Throws: unless clients would accept the certificates that it issues now.
    package init(_ name: String, key: Sobject, among candidates: [Certificate], _ kms: any KeyManager) throws {
        certificates = try Self.path(of: key.publicKeyInfo ?? [], among: candidates)
        self.name = name
        self.key = key
        self.kms = kms
        let context = try ToolContext.get()
        let periods = try certificates.map { try $0.validity(in: context) }
        validity = periods.dropFirst().reduce(periods[0]) { $0.clamped(to: $1) }
        firstToEnd = periods.min { $0.upperBound < $1.upperBound } ?? validity
        subject = try certificates[0].subjectText(in: context)
    }

    /// The certificates of a CA with this key, up to its root.
    package static func path(of publicKey: [UInt8], among candidates: [Certificate]) throws -> [Certificate] {
        let rules = try CertificateRules()
        let context = rules.context
        guard
            let own = candidates.first(where: {
                PublicKey.normalized($0.subjectPublicKeyInfo, in: context) == publicKey
            })
        else {
            throw CommandFailure(.data, "no certificate is for the CA's key", remedy: "Use that key's certificate.")
        }
        guard try own.barToIssuing(in: context) == nil else {
            throw CommandFailure(
                .data, "the certificate is not a CA's",
                remedy: "Use one with basicConstraints CA:TRUE, and the key usage keyCertSign.")
        }
        let path = try [own] + own.issuers(among: candidates.filter { $0.der != own.der }, in: context)
        do {
            for certificate in path { try rules.checkStrength(certificate, "the CA's certificate") }
        } catch let problem as ChainProblem {
            throw CommandFailure(problem)
        }
        return path
    }

    /// What its clients must trust.
    package func anchor() throws -> [UInt8] { try root.pem() }

    /// Fails unless this credential signs with its key.
    package func testSignature() throws {
        try kms.inGroup(ofAuthority: name) { _ = try kms.testSignature(with: key) }
    }

    /// Returns the chain of a new certificate, which expires with the CA at the latest.
    package func issue(
        for publicKey: [UInt8], names: [AlternativeName], commonName: String?, purpose: Certificate.Purpose,
        lifetime: Int64, at now: Int64
    ) throws -> CertificateChain {
        try checkValidity(at: now)
        let context = try ToolContext.get()
        // A client's clock may be slow.
        let start = max(validity.lowerBound, now - min(300, lifetime / 10))
        // ub-common-name of RFC 5280.
        let commonName = commonName ?? names.map(\.text).first { $0.utf8.count <= 64 }
        let draft = try CertificateDraft(
            of: PublicKey(subjectPublicKeyInfo: publicKey, in: context),
            subject: commonName.map { [.commonName($0)] } ?? [],
            names: names, usages: [.digitalSignature], purposes: [purpose.oid],
            validity: start...min(validity.upperBound, now + lifetime), issuer: certificate, in: context)
        let leaf = try kms.inGroup(ofAuthority: name) { try kms.sign(draft, with: key, issuer: certificate) }

        if let objection = try leaf.objection(trusting: root, through: certificates, for: purpose, in: context) {
            throw rejection(objection, of: names)
        }
        return try CertificateChain(leaf, candidates: certificates)
    }

    package func checkValidity(at now: Int64) throws {
        guard now >= validity.lowerBound else {
            throw CommandFailure(
                .issuance, "the CA \"\(name)\" is not valid before \(Timestamp(seconds: validity.lowerBound).rfc3339)",
                remedy: "Check this machine's clock.")
        }
        guard now >= validity.upperBound else { return }
        throw CommandFailure(
            .issuance, "the CA \"\(name)\" has expired at \(Timestamp(seconds: validity.upperBound).rfc3339)",
            remedy: "As the administrator, run `kmsctl ca renew \(name.shellWord) --output FILE`.")
    }

    private func rejection(_ objection: Certificate.Objection, of names: [AlternativeName]) -> CommandFailure {
        let cause =
            switch objection {
            case .name: "its name constraints do not permit all of \(names.text)"
            case .purpose: "its extended key usage does not permit this kind of certificate"
            case .other(let reason): reason
            }
        return CommandFailure(
            .issuance, "clients would reject a certificate from the CA \"\(name)\": \(cause)",
            remedy:
                "Use another CA, or import a certificate of this one that permits it. A client can have a permitted name, and any --common-name."
        )
    }
}

extension KeyManager {
    /// - Parameter issuer: nil for a self-signed certificate.
    func sign(_ draft: CertificateDraft, with key: Sobject, issuer: Certificate?) throws -> Certificate {
        try withPublicKey(of: key) { publicKey, context in
            try draft.signed(byKey: publicKey, rsa: key.rsa?.binding?.signingAlgorithm, issuer: issuer, in: context) {
                try sign($0, with: $1, key: key)
            }
        }
    }
}
