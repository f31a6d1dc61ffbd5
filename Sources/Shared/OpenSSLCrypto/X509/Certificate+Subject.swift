internal import COpenSSL

extension Certificate {
    /// The subject as people read it: `CN = www.example.com, O = Example`.
    package func subjectText(in context: LibraryContext) throws(CryptoError) -> String {
        try Certificate.withParsed(der, in: context) { (certificate) throws(CryptoError) in
            guard let text = Certificate.text(ofName: X509_get_subject_name(certificate)) else {
                throw CryptoError("the certificate's subject cannot be read")
            }
            return text
        }
    }

    package func issuerText(in context: LibraryContext) -> String {
        (try? Certificate.withParsed(der, in: context) { Certificate.text(ofName: X509_get_issuer_name($0)) }) ?? ""
    }

    static func text(ofName name: OpaquePointer?) -> String? {
        MemoryOutput.collect { X509_NAME_print_ex($0, name, 0, COPENSSL_NAME_IN_ONE_LINE) >= 0 }?.text
    }
}
