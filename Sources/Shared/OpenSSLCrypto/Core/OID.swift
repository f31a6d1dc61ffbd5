internal import COpenSSL

/// An ASN.1 object identifier, as numbers between dots.
package struct OID: Sendable, Hashable, CustomStringConvertible, ExpressibleByStringLiteral {
    package let description: String

    /// One that the code knows.
    package init(stringLiteral text: String) { description = text }

    /// One out of a request. Numbers of 32 bits are as large as those in use.
    ///
    /// - Returns: nil for what is no identifier, also when its first two numbers are none that X.660 has.
    package init?(untrusted text: String) {
        let parts = text.split(separator: ".", omittingEmptySubsequences: false)
        let numbers = parts.compactMap { part in
            part.utf8.allSatisfy { (0x30...0x39).contains($0) } ? UInt32(part) : nil
        }
        guard text.utf8.count <= 128, parts.count >= 2, numbers.count == parts.count,
            numbers[0] < 2 && numbers[1] < 40 || numbers[0] == 2
        else { return nil }
        // Without zeros in front, so that equal ones are equal.
        description = numbers.map { "\($0)" }.joined(separator: ".")
    }

    /// An ASN1_OBJECT that the caller frees.
    func object() throws(CryptoError) -> OpaquePointer {
        guard let object = OBJ_txt2obj(description, 1) else {
            throw CryptoError("\(description) is not an object identifier")
        }
        return object
    }

    /// - Parameter object: an ASN1_OBJECT.
    init?(_ object: OpaquePointer?) {
        var text = [CChar](repeating: 0, count: 512)
        let count = Int(OBJ_obj2txt(&text, Int32(text.count), object, 1))
        guard count > 0, count < text.count else { return nil }
        description = String(decoding: text.prefix(count).map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}

/// Purposes of extendedKeyUsage (RFC 5280 section 4.2.1.12).
extension OID {
    package static var anyPurpose: OID { "2.5.29.37.0" }
    package static var serverAuthentication: OID { "1.3.6.1.5.5.7.3.1" }
    package static var clientAuthentication: OID { "1.3.6.1.5.5.7.3.2" }
    package static var codeSigning: OID { "1.3.6.1.5.5.7.3.3" }
    package static var emailProtection: OID { "1.3.6.1.5.5.7.3.4" }
    package static var timeStamping: OID { "1.3.6.1.5.5.7.3.8" }
    package static var ocspSigning: OID { "1.3.6.1.5.5.7.3.9" }
}
