extension KeyFile {
    /// The certificates with the server's own first, then those that issued it, then all others: exports of Windows begin
    /// with the authority.
    ///
    /// - Parameter key: whose certificate it is; nil: of any, the first that issued none of the others.
    /// - Returns: empty when no certificate is that key's, or there is none.
    package func chain(of key: FoundKey? = nil, in context: LibraryContext) throws(CryptoError) -> [Certificate] {
        var rest: [Certificate] = []
        for der in certificates { rest.append(try Certificate(der: der, in: context)) }
        let first: Int?
        if let key {
            first = rest.firstIndex { key.isOf($0.der, in: context) }
        } else {
            let issuers = Set(rest.filter { $0.issuer != $0.subject }.map(\.issuer))
            first = rest.firstIndex { !issuers.contains($0.subject) } ?? rest.indices.first
        }
        guard let first else { return [] }
        var chain = [rest.remove(at: first)]
        while let last = chain.last, last.issuer != last.subject,
            let next = rest.firstIndex(where: { $0.subject == last.issuer })
        {
            chain.append(rest.remove(at: next))
        }
        return chain + rest
    }

    /// All certificates as PEM, with their trust settings.
    package func trustStoreText() throws(CryptoError) -> [UInt8] {
        var text: [UInt8] = []
        for der in certificates {
            let label = trustSettings[der] == nil ? "CERTIFICATE" : "TRUSTED CERTIFICATE"
            let pem = try (trustSettings[der] ?? der).withBytes { bytes throws(CryptoError) in
                try PEM.text(label, bytes)
            }
            pem.withBytes { text.append(contentsOf: $0) }
        }
        return text
    }

    /// - Parameter certificates: DER.
    package static func text(of certificates: [[UInt8]]) throws(CryptoError) -> [UInt8] {
        var text: [UInt8] = []
        for der in certificates {
            let pem = try der.withBytes { (bytes) throws(CryptoError) in try PEM.text("CERTIFICATE", bytes) }
            pem.withBytes { text.append(contentsOf: $0) }
        }
        return text
    }
}
