// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL
internal import KMSSupport

/// The system's CA certificates that no chain has needed yet, in memory and by subject.
///
/// A chain needs one of about 140, and parsing them all takes twice as long as the rest of a first signature.
final class UnparsedCertificates: Sendable {
    private struct Entry: @unchecked Sendable {
        // @unchecked: the X509_NAME is only used under the lock.
        let subject: OpaquePointer
        /// The certificate, and OpenSSL's trust settings if it has any.
        let der: [UInt8]
    }

    private let entries: Locked<[Entry]> = Locked([])

    deinit { entries.withLock { $0.forEach { X509_NAME_free($0.subject) } } }

    /// Keeps a certificate for later. A certificate without a readable subject is ignored.
    func append(_ der: [UInt8]) {
        guard let subject = Self.subject(of: der) else { return }
        entries.withLock { $0.append(Entry(subject: subject, der: der)) }
    }

    /// Makes `store` call `load` before each of its searches. The store must not verify a chain after this object is gone.
    func attach(to store: OpaquePointer) -> Bool {
        X509_STORE_set_get_issuer(store) { issuer, verification, certificate in
            UnparsedCertificates.load(X509_get_issuer_name(certificate), for: verification)
            return X509_STORE_CTX_get1_issuer(issuer, verification, certificate)
        }
        // OpenSSL searches in this way for a server's certificate that is trusted as it is.
        X509_STORE_set_lookup_certs(store) { verification, subject in
            UnparsedCertificates.load(subject, for: verification)
            return X509_STORE_CTX_get1_certs(verification, subject)
        }
        return X509_STORE_set_ex_data(store, Self.applicationData, Unmanaged.passUnretained(self).toOpaque()) == 1
    }

    /// The index of an OpenSSL object's data that is reserved for its owner.
    private static var applicationData: Int32 { 0 }

    /// Adds all certificates with this subject, so that OpenSSL chooses among the same ones as in a complete store.
    private static func load(_ subject: OpaquePointer?, for verification: OpaquePointer?) {
        guard let subject, let store = X509_STORE_CTX_get0_store(verification),
            let owner = X509_STORE_get_ex_data(store, applicationData)
        else { return }
        ERR_set_mark()
        defer { ERR_pop_to_mark() }
        // Under the lock, another thread cannot search between an entry's removal and its addition to the store.
        Unmanaged<UnparsedCertificates>.fromOpaque(owner).takeUnretainedValue().entries.withLock { entries in
            entries.removeAll { entry in
                guard X509_NAME_cmp(entry.subject, subject) == 0, let certificate = parse(entry.der) else {
                    return false
                }
                defer { X509_free(certificate) }
                guard X509_STORE_add_cert(store, certificate) == 1 else { return false }
                X509_NAME_free(entry.subject)
                return true
            }
        }
    }

    /// Returns an X509 that the caller frees.
    static func parse(_ der: [UInt8]) -> OpaquePointer? {
        der.withUnsafeBufferPointer { buffer in
            var next = buffer.baseAddress
            return d2i_X509_AUX(nil, &next, buffer.count)
        }
    }

    /// Returns an X509_NAME that the caller frees. RFC 5280, section 4.1, has the order of the fields.
    private static func subject(of der: [UInt8]) -> OpaquePointer? {
        der.withUnsafeBufferPointer { buffer in
            guard let start = buffer.baseAddress else { return nil }
            var next: UnsafePointer<UInt8>? = start
            func remaining() -> Int { buffer.count - ((next ?? start) - start) }
            /// Moves past the header of a value. OpenSSL checks that the content is within the buffer.
            func header() -> (length: Int, isVersion: Bool)? {
                var length = 0
                var tag: Int32 = 0
                var tagClass: Int32 = 0
                let errorFlag: Int32 = 0x80
                guard ASN1_get_object(&next, &length, &tag, &tagClass, remaining()) & errorFlag == 0 else { return nil }
                return (length, tagClass == V_ASN1_CONTEXT_SPECIFIC)
            }

            // The first two headers are those of the certificate and of its signed part.
            guard header() != nil, header() != nil else { return nil }
            // These are the serial number, the algorithm, the issuer and the validity.
            var fieldsBeforeSubject = 4
            while fieldsBeforeSubject > 0 {
                guard let field = header() else { return nil }
                next = next.map { $0 + field.length }
                if !field.isVersion { fieldsBeforeSubject -= 1 }
            }
            return d2i_X509_NAME(nil, &next, remaining())
        }
    }
}
