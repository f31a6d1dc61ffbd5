// SPDX-License-Identifier: Apache-2.0
import KMSModel
import OpenSSLCrypto

/// Finds the paths from a leaf towards its trust anchors, in the order of the candidates.
///
/// Only an intermediate that no path has yet starts another one, so the number of paths cannot explode.
struct PathSearch {
    private let candidates: [Certificate]
    private let context: LibraryContext
    private var issuersByCertificate: [[UInt8]: [Certificate]] = [:]
    private var used: Set<[UInt8]> = []

    private static var maxPathLength: Int { 8 }
    /// No further path starts once this many intermediates are in use.
    private static var maxIntermediates: Int { 16 }

    init(_ candidates: [Certificate], in context: LibraryContext) {
        self.candidates = candidates
        self.context = context
    }

    /// Returns the intermediates of each path. There is at least one path, which may have none.
    mutating func paths(from last: Certificate, after path: [Certificate] = []) throws -> [[Certificate]] {
        guard path.count < Self.maxPathLength else { return [path] }
        var found: [[Certificate]] = []
        for issuer in try issuers(of: last) where !path.contains(where: { $0.der == issuer.der }) {
            let startsPath: Bool = !used.contains(issuer.der) && used.count < Self.maxIntermediates
            guard found.isEmpty || startsPath else { continue }
            used.insert(issuer.der)
            found += try paths(from: issuer, after: path + [issuer])
        }
        return found.isEmpty ? [path] : found
    }

    /// A bundle can have an intermediate twice: expired and renewed. An invalid one is used only if there is no other.
    private mutating func issuers(of certificate: Certificate) throws -> [Certificate] {
        if let known = issuersByCertificate[certificate.der] { return known }
        let all: [Certificate] = try candidates.filter { try isIssuer($0, of: certificate) }
        let valid: [Certificate] = all.filter {
            (try? $0.validity(in: context).contains(Timestamp.now.seconds)) == true
        }
        let found: [Certificate] = valid.isEmpty ? Array(all.prefix(1)) : valid
        issuersByCertificate[certificate.der] = found
        return found
    }

    private func isIssuer(_ candidate: Certificate, of certificate: Certificate) throws -> Bool {
        // A client has the root itself.
        guard certificate.namesIssuer(candidate), !candidate.isSelfSigned(in: context) else { return false }
        if try certificate.isIssued(by: candidate, in: context) { return true }
        // If OpenSSL lacks the signature's algorithm, the issuer's name must do. Clients verify the chain.
        return try certificate.securityBits(in: context).signature == 0
            && (try? PublicKey(subjectPublicKeyInfo: candidate.subjectPublicKeyInfo, in: context))?.obstacle != nil
    }
}
