// SPDX-License-Identifier: Apache-2.0
import OpenSSLCrypto

/// Compares what clients can verify before and after a change.
///
/// The clients' trust stores are unknown. But a client that trusts the issuer of any certificate on its path accepts it.
extension CertificateRules {
    /// Why a client that has verified a file as it was read could reject this chain for the same leaf.
    package func loss(serving chain: CertificateChain, insteadOfFile file: CertificateChain) -> ChainProblem? {
        lostIssuers(serving: chain, insteadOf: file.leaf, file.candidates).first.map(loss)
    }

    /// The certificates on OpenSSL's old path whose issuers the new path lacks.
    func lostIssuers(serving chain: CertificateChain, insteadOf leaf: Certificate, _ served: [Certificate])
        -> [Certificate]
    {
        let new = path(of: chain.leaf, among: chain.issuers)
        return path(of: leaf, among: served).filter { old in !new.contains { hasSameIssuer($0, as: old) } }
    }

    func loss(ofIssuerOf certificate: Certificate) -> ChainProblem {
        ChainProblem(
            .lostAnchor, "clients that trust \"\(certificate.issuerText(in: context))\" would reject the new chain",
            remedy: "Keep the path to that CA, and list it first. OpenSSL's clients try no other.")
    }

    /// Only its key identifier tells a CA's old key from its new one.
    func hasSameIssuer(_ certificate: Certificate, as other: Certificate) -> Bool {
        guard certificate.hasIssuerName(of: other) else { return false }
        guard let key = try? certificate.authorityKeyIdentifier(in: context),
            let otherKey = try? other.authorityKeyIdentifier(in: context)
        else { return true }
        return key == otherKey
    }

    /// The leaf and its intermediates on OpenSSL's path, up to the first one that clients refuse.
    private func path(of leaf: Certificate, among certificates: [Certificate]) -> [Certificate] {
        let issuers = (try? leaf.issuers(among: certificates, in: context)) ?? []
        let usable = issuers.prefix { issuer in
            guard !issuer.isSelfSigned(in: context) else { return false }
            do {
                try checkDates(issuer, "")
                try checkStrength(issuer, "")
                return try leaf.objection(trusting: issuer, through: issuers, for: purpose, in: context) == nil
            } catch {
                return false
            }
        }
        return [leaf] + usable
    }
}
