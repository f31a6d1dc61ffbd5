// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// A leaf certificate and its intermediates, as a server sends them.
package struct CertificateChain {
    package let leaf: Certificate
    package private(set) var issuers: [Certificate] = []
    /// The leaf's notBefore and notAfter, in seconds since 1970.
    package let validity: ClosedRange<Int64>
    package var expiry: Int64 { validity.upperBound }
    package var notes: ChainNotes = ChainNotes()
    let context: LibraryContext
    /// The leaf's SubjectPublicKeyInfo, comparable with `Sobject.publicKeyInfo`.
    package let publicKeyInfo: [UInt8]
    private let candidates: [Certificate]
    /// The candidates that have the name of the last certificate's issuer.
    private var namesakes: [Certificate] { candidates.filter { $0.subject == top.issuer && top.subject != top.issuer } }

    /// - Parameter candidates: possible issuers. Roots and unrelated certificates are left out.
    package init(_ leaf: Certificate, candidates: [Certificate], in context: LibraryContext) throws {
        (self.leaf, self.candidates, self.context) = (leaf, candidates, context)
        validity = (try? leaf.validity(in: context)) ?? 0...0
        publicKeyInfo = PublicKey.normalized(leaf.subjectPublicKeyInfo, in: context)
        // A bundle can have an intermediate twice: expired and renewed.
        func isValid(_ issuer: Certificate) -> Bool {
            (try? issuer.validity(in: context).contains(Timestamp.now.seconds)) == true
        }
        var rest = candidates.filter { $0.subject != $0.issuer && $0.der != leaf.der }
        rest = rest.filter(isValid) + rest.filter { !isValid($0) }
        var last = leaf
        while issuers.count < Self.maxIssuers,
            let next = try rest.firstIndex(where: {
                guard $0.subject == last.issuer else { return false }
                if try last.isIssued(by: $0, in: context) { return true }
                // If OpenSSL lacks the signature's algorithm, the issuer's name must do. Clients verify the chain.
                return try last.securityBits(in: context).signature == 0
                    && (try? PublicKey(subjectPublicKeyInfo: $0.subjectPublicKeyInfo, in: context))?.obstacle != nil
            })
        {
            last = rest.remove(at: next)
            issuers.append(last)
        }
    }

    /// Says why the chain ends early; nil if it does not, or if OpenSSL lacks the signature's algorithm.
    package func brokenLink() throws -> String? {
        let last = top
        guard !namesakes.isEmpty, try last.securityBits(in: context).signature != 0,
            try !namesakes.contains(where: { try last.isIssued(by: $0, in: context) })
        else { return nil }
        return
            "the chain is broken: certificate \(certificates.count) is damaged, or was not issued by the CA certificate that comes with it"
    }

    private static var maxIssuers: Int { 8 }

    /// The last certificate. Its issuer is the trust anchor that clients need.
    var top: Certificate { issuers.last ?? leaf }

    /// The trust anchor, if it was among the candidates.
    var root: Certificate? {
        namesakes.first { $0.subject == $0.issuer && (try? top.isIssued(by: $0, in: context)) == true }
    }

    func keeping(issuers count: Int) -> CertificateChain {
        var chain = self
        chain.issuers = Array(issuers.prefix(count))
        return chain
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

    package var issuerName: String { leaf.issuerText(in: context) }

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
