extension KeyFile {
    /// The certificates with the server's own first, then those that issued it, then all others: exports of Windows begin
    /// with the authority.
    ///
    /// - Parameter key: whose certificate it is; nil: of any, the first that issued none of the others.
    /// - Returns: empty when no certificate is that key's, or there is none.
    package func chain(of key: FoundKey? = nil, in context: LibraryContext) throws(CryptoError) -> [Certificate] {
        var rest: [Certificate] = []
        for der in certificates { rest.append(try Certificate(der: der, in: context)) }
        var found = Certificate.leaf(among: rest, in: context)
        if let key { found = rest.first { key.isOf($0.der, in: context) } }
        guard let leaf = found, let index = rest.firstIndex(where: { $0.der == leaf.der }) else { return [] }
        rest.remove(at: index)
        let issuers = try leaf.issuers(among: rest, in: context)
        return [leaf] + issuers + rest.filter { other in !issuers.contains { $0.der == other.der } }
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
