internal import COpenSSL

/// One part of a certificate's subject or issuer, such as the common name.
package struct NameAttribute: Sendable, Hashable {
    package var type: OID
    package var value: String

    package init(_ type: OID, _ value: String) {
        self.type = type
        self.value = value
    }

    /// The attributes of a name in their order.
    ///
    /// - Parameter der: DER Name, as `Certificate.subject`.
    /// - Returns: nil when one of them is no text, or text in an encoding that nobody uses any more.
    package static func all(of der: [UInt8]) -> [NameAttribute]? {
        ErrorQueue.untouched {
            der.withUnsafeBufferPointer { buffer in
                var next = buffer.baseAddress
                guard let name = d2i_X509_NAME(nil, &next, buffer.count) else { return nil }
                defer { X509_NAME_free(name) }
                var attributes: [NameAttribute] = []
                for index in 0..<max(0, X509_NAME_entry_count(name)) {
                    let entry = X509_NAME_get_entry(name, index)
                    guard let type = OID(X509_NAME_ENTRY_get_object(entry)),
                        let value = text(X509_NAME_ENTRY_get_data(entry))
                    else { return nil }
                    attributes.append(NameAttribute(type, value))
                }
                return attributes
            }
        }
    }

    private static func text(_ string: ASN1StringPointer?) -> String? {
        switch ASN1_STRING_type(string) {
        case V_ASN1_UTF8STRING, V_ASN1_PRINTABLESTRING, V_ASN1_IA5STRING:
            String(validating: ASN1String.bytes(string), as: UTF8.self)
        default: nil
        }
    }

    /// An X509_NAME that the caller frees, with all values as UTF8String.
    static func name(_ attributes: [NameAttribute]) throws(CryptoError) -> OpaquePointer {
        guard let name = X509_NAME_new() else { throw CryptoError("out of memory") }
        do throws(CryptoError) {
            for attribute in attributes {
                let type = try attribute.type.object()
                defer { ASN1_OBJECT_free(type) }
                let value = Array(attribute.value.utf8)
                guard let count = Int32(exactly: value.count),
                    X509_NAME_add_entry_by_OBJ(name, type, V_ASN1_UTF8STRING, value, count, -1, 0) == 1
                else { throw CryptoError("cannot create a name with \(attribute.type)") }
            }
        } catch {
            X509_NAME_free(name)
            throw error
        }
        return name
    }
}

extension NameAttribute {
    package static func commonName(_ name: String) -> NameAttribute { NameAttribute("2.5.4.3", name) }
}
