// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// A leaf certificate and its intermediates, as a server sends them.
package struct CertificateChain {
    package let leaf: Certificate
    package private(set) var issuers: [Certificate] = []
    /// The leaf's notAfter, in seconds since 1970.
    package let expiry: Int64
    /// The leaf's SubjectPublicKeyInfo, comparable with `Sobject.publicKeyInfo`.
    package let publicKeyInfo: [UInt8]
    /// The candidates that have the name of the last certificate's issuer.
    private var namesakes: [Certificate] = []

    /// - Parameter candidates: possible issuers. Roots and unrelated certificates are left out.
    package init(_ leaf: Certificate, candidates: [Certificate]) throws {
        let context = try ToolContext.get()
        self.leaf = leaf
        expiry = (try? leaf.validity(in: context).upperBound) ?? 0
        publicKeyInfo = normalized(leaf.subjectPublicKeyInfo)
        var rest = candidates.filter { $0.subject != $0.issuer && $0.der != leaf.der }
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
        namesakes = candidates.filter { $0.subject == last.issuer && last.subject != last.issuer }
    }

    /// Says why the chain ends early; nil if it does not, or if OpenSSL lacks the signature's algorithm.
    package func brokenLink() throws -> String? {
        let (context, last) = (try ToolContext.get(), issuers.last ?? leaf)
        guard !namesakes.isEmpty, try last.securityBits(in: context).signature != 0,
            try !namesakes.contains(where: { try last.isIssued(by: $0, in: context) })
        else { return nil }
        return
            "the chain is broken: certificate \(certificates.count) is damaged, or was not issued by the CA certificate that comes with it"
    }

    /// Warns before an import, which stores the chain only up to a broken link.
    package func noteBrokenLink() throws {
        if let problem = try brokenLink() { Output.note("\(problem). Clients may reject it") }
    }

    private static var maxIssuers: Int { 8 }

    package init(file path: String) throws {
        let remedy = "Provide the certificate chain as PEM."
        let content = try KeyFileInput.read(path, what: "the certificate chain", remedy: remedy)
        guard let all = try? content.chain(in: ToolContext.get()), let leaf = all.first else {
            throw KeyFileInput.failure(content.lacks("certificate"), path, remedy: remedy)
        }
        try self.init(leaf, candidates: all)
    }

    package var certificates: [Certificate] { [leaf] + issuers }

    package var der: [[UInt8]] { certificates.map(\.der) }

    package func pem() throws -> [UInt8] { try KeyFile.text(of: der) }

    // MARK: In a security object

    // The object's value is the leaf. The issuers are in its metadata, so one request stores the whole chain, and
    // reading it needs no EXPORT permission. Their PEM is split, because an entry holds at most 4,096 bytes.
    static var metadataPrefix: String { "issuers-" }

    /// The request that stores this chain.
    package func material() throws -> SobjectRequest {
        var request = SobjectRequest()
        request.objType = .certificate
        request.keyOps = [.verify]
        request.value = Data(leaf.der)
        let text = try KeyFile.text(of: issuers.map(\.der)).filter { $0 != UInt8(ascii: "\n") }
        let parts = stride(from: 0, to: text.count, by: 4_096).enumerated().map { index, start in
            (Self.metadataPrefix + "\(index + 1)", String(decoding: text[start...].prefix(4_096), as: UTF8.self))
        }
        if !parts.isEmpty { request.customMetadata = Dictionary(parts) { first, _ in first } }
        return request
    }

    package init(value: Data?, metadata: [String: String]?, candidates: [Certificate] = []) throws {
        let parts = (1...).lazy.map { metadata?[Self.metadataPrefix + "\($0)"] }.prefix { $0 != nil }
        let text = Array(parts).compactMap(\.self).joined()
        do {
            let context = try ToolContext.get()
            let stored = text.isEmpty ? [] : try KeyFile(Secret(text), in: context).chain(in: context)
            try self.init(try Certificate(der: Array(value ?? Data()), in: context), candidates: stored + candidates)
        } catch {
            throw CommandFailure(
                .refused, "a stored certificate chain is damaged: \(error)",
                remedy: "Store it again with `kmsctl cert import --replace`.")
        }
    }
}

extension Sobject {
    /// The key's SubjectPublicKeyInfo, in an encoding that does not depend on the KMS.
    package var publicKeyInfo: [UInt8]? { pubKey.map { normalized(Array($0)) } }

    package var certificate: Certificate? {
        objType == .certificate ? value.flatMap { try? Certificate(der: Array($0), in: ToolContext.get()) } : nil
    }
}

private func normalized(_ info: [UInt8]) -> [UInt8] {
    (try? PublicKey(subjectPublicKeyInfo: info, in: ToolContext.get()).subjectPublicKeyInfo()) ?? info
}
