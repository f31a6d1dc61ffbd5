// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// A leaf certificate and its intermediates, as a server sends them.
package struct CertificateChain {
    package let leaf: Certificate
    /// The intermediates of all paths, each once. Those of the first path come first.
    package private(set) var issuers: [Certificate] = []
    /// The intermediates of each path to a trust anchor. A cross-signed intermediate adds a path.
    private var issuersByPath: [[Certificate]] = [[]]
    /// The leaf's notBefore and notAfter, in seconds since 1970.
    package let validity: ClosedRange<Int64>
    package var expiry: Int64 { validity.upperBound }
    package var notes: ChainNotes = ChainNotes()
    let context: LibraryContext
    /// The leaf's SubjectPublicKeyInfo, comparable with `Sobject.publicKeyInfo`.
    package let publicKeyInfo: [UInt8]
    let candidates: [Certificate]
    /// The candidates that have the name of the last certificate's issuer.
    private var namesakes: [Certificate] { candidates.filter(top.namesIssuer) }

    /// - Parameter candidates: possible issuers. Roots and unrelated certificates are left out.
    package init(_ leaf: Certificate, candidates: [Certificate], in context: LibraryContext) throws {
        (self.leaf, self.candidates, self.context) = (leaf, candidates, context)
        validity = (try? leaf.validity(in: context)) ?? 0...0
        publicKeyInfo = PublicKey.normalized(leaf.subjectPublicKeyInfo, in: context)
        var search: PathSearch = PathSearch(candidates.filter { $0.der != leaf.der }, in: context)
        use(paths: try search.paths(from: leaf))
    }

    /// Says why the chain ends early; nil if a path does not, or if OpenSSL lacks the signature's algorithm.
    package func brokenLink() throws -> String? {
        guard try paths.allSatisfy({ try $0.endsEarly() }) else { return nil }
        let position: Int = (issuersByPath.first?.count ?? 0) + 1
        return
            "the chain is broken: certificate \(position) is damaged, or was not issued by the CA certificate that comes with it"
    }

    private func endsEarly() throws -> Bool {
        // A CA that has changed its key has other certificates with its name.
        guard !namesakes.isEmpty, !top.namesIssuer(top), try top.securityBits(in: context).signature != 0 else {
            return false
        }
        return try !namesakes.contains { try top.isIssued(by: $0, in: context) }
    }

    /// Each path as a chain of its own; never empty.
    var paths: [CertificateChain] { issuersByPath.map { keeping(paths: [$0]) } }

    /// The last certificate of the first path. Its issuer is the trust anchor that clients need.
    var top: Certificate { issuersByPath.first?.last ?? leaf }

    /// The certificates as they were read. They differ from `der` once one of several paths has expired.
    package var givenDER: [[UInt8]] { [leaf.der] + candidates.map(\.der).filter { $0 != leaf.der } }

    /// The trust anchor, if it was among the candidates.
    var root: Certificate? {
        namesakes.first {
            $0.der != top.der && $0.isSelfSigned(in: context) && (try? top.isIssued(by: $0, in: context)) == true
        }
    }

    package var isSelfSigned: Bool { leaf.isSelfSigned(in: context) }

    /// This chain with the intermediates of the others that have its leaf. The longest path becomes the first.
    package func merging(_ others: [CertificateChain]) throws -> CertificateChain {
        let chains = [self] + others.filter { $0.leaf.der == leaf.der && $0.der != der }
        guard chains.count > 1 else { return self }
        var seen: Set<[UInt8]> = []
        let all = chains.sorted { $0.issuersByPath.first?.count ?? 0 > $1.issuersByPath.first?.count ?? 0 }
            .flatMap(\.candidates).filter { seen.insert($0.der).inserted }
        var merged = try CertificateChain(leaf, candidates: all, in: context)
        merged.notes = notes
        return merged
    }

    /// - Parameter paths: the intermediates of each path.
    func keeping(paths: [[Certificate]]) -> CertificateChain {
        var chain = self
        chain.use(paths: paths)
        return chain
    }

    private mutating func use(paths: [[Certificate]]) {
        var seen: Set<[UInt8]> = []
        issuersByPath = paths
        issuers = paths.joined().filter { seen.insert($0.der).inserted }
    }

    package var certificates: [Certificate] { [leaf] + issuers }

    package var der: [[UInt8]] { certificates.map(\.der) }

    package func pem() throws -> [UInt8] { try KeyFile.text(of: der) }

    /// The leaf's serial number, as `openssl x509 -serial` prints it.
    package var serial: String {
        let digits = serialBytes.count > 1 && serialBytes.first == 0 ? serialBytes.dropFirst() : serialBytes
        return String(decoding: Hex.encode(Array(digits)), as: UTF8.self).uppercased()
    }

    /// The content of the DER integer. RFC 5280 allows 20 bytes, so the header has two.
    package var serialBytes: ArraySlice<UInt8> { leaf.serialNumber.dropFirst(2) }

    /// The SHA-256 of the leaf, in hexadecimal.
    package var fingerprint: String { digest(of: leaf.der) }

    /// The SHA-256 of the public key, in hexadecimal.
    package var publicKeyDigest: String { digest(of: publicKeyInfo) }

    package var issuerName: String { leaf.issuerText(in: context) }

    /// Whether only a TLS client can have it.
    package var isOnlyForClients: Bool {
        (try? leaf.allows(.clientAuthentication, in: context) && !leaf.allows(.serverAuthentication, in: context))
            == true
    }

    func digest(of bytes: [UInt8]) -> String {
        String(decoding: Hex.encode((try? Digest.hash(bytes, .sha256, in: context)) ?? []), as: UTF8.self)
    }

    // MARK: In a security object

    /// The request that stores this chain.
    package func material() -> SobjectRequest {
        var request = SobjectRequest()
        request.objType = .certificate
        request.keyOps = [.verify]
        request.value = Data(leaf.der)
        var fields = ChainMetadata.fields(issuers: issuers.map(\.der))
        fields[ChainMetadata.notes] = notesText
        if !fields.isEmpty { request.customMetadata = fields }
        return request
    }

    package init(value: Data?, metadata: [String: String]?, candidates: [Certificate] = [], in context: LibraryContext)
        throws
    {
        guard let issuers = ChainMetadata.issuers(in: metadata) else {
            throw CryptoError("its intermediates are not PEM")
        }
        let stored = try issuers.map { try Certificate(der: $0, in: context) }
        try self.init(
            try Certificate(der: Array(value ?? Data()), in: context), candidates: stored + candidates, in: context)
        readNotes(metadata?[ChainMetadata.notes])
    }
}

extension PublicKey {
    /// A SubjectPublicKeyInfo in an encoding that does not depend on the KMS.
    package static func normalized(_ info: [UInt8], in context: LibraryContext) -> [UInt8] {
        (try? PublicKey(subjectPublicKeyInfo: info, in: context).subjectPublicKeyInfo()) ?? info
    }
}
