internal import COpenSSL
internal import KMSSupport

/// PKCS #12 (RFC 7292), the .pfx and .p12 files of Windows, Java and NSS.
enum PKCS12File {
    static func isOne(_ der: Secret, in context: LibraryContext) -> Bool {
        with(der, in: context) { _ in true } ?? false
    }

    private static func with<Result>(
        _ der: Secret, in context: LibraryContext, _ body: (OpaquePointer) -> Result?
    ) -> Result? {
        ParsedDER.with(der, in: context, { d2i_PKCS12(nil, $0, $1) }, free: { PKCS12_free($0) }, body)
    }

    /// Those that the file's own check lets pass: one at most, or all when it has no check.
    static func candidates(
        _ passphrases: [Secret?], of der: Secret, _ budget: IterationBudget, in context: LibraryContext
    ) -> [Secret?] {
        with(der, in: context) { file in
            guard PKCS12_mac_present(file) == 1 else { return passphrases }
            var algorithm: UnsafePointer<X509_ALGOR>?
            var iterations: ASN1StringPointer?
            PKCS12_get0_mac(nil, &algorithm, nil, &iterations, file)
            guard budget.spend(iterations), budget.spend(on: algorithm) else { return nil }
            let right = passphrases.first { passphrase in
                PassphraseText.with(passphrase) { PKCS12_verify_mac(file, $0, $1) == 1 } ?? false
            }
            return right.map { [$0] }
        } ?? []
    }

    /// What is in it; nil when the passphrase is another, or the context lacks a cipher.
    ///
    /// - Parameter passphrase: nil and empty are two things here.
    static func open(_ der: Secret, _ passphrase: Secret?, _ budget: IterationBudget, in context: LibraryContext)
        -> KeyFile?
    {
        with(der, in: context) { file in
            PassphraseText.with(passphrase) { text, length in
                guard let safes = PKCS12_unpack_authsafes(file) else { return nil }
                defer { OPENSSL_sk_pop_free(safes) { PKCS7_free($0?.assumingMemoryBound(to: PKCS7.self)) } }
                var found = KeyFile()
                for index in 0..<max(0, OPENSSL_sk_num(safes)) {
                    guard let safe = OPENSSL_sk_value(safes, index)?.assumingMemoryBound(to: PKCS7.self),
                        let bags = unpack(safe, text, length, budget)
                    else { return nil }
                    defer { OPENSSL_sk_pop_free(bags) { PKCS12_SAFEBAG_free($0.map { OpaquePointer($0) }) } }
                    guard found.add(bags, text, length, budget, in: context) else { return nil }
                }
                return found
            }
        }
    }

    private static func unpack(
        _ safe: UnsafeMutablePointer<PKCS7>, _ passphrase: UnsafePointer<CChar>?, _ length: Int32,
        _ budget: IterationBudget
    ) -> OpaquePointer? {
        switch OBJ_obj2nid(safe.pointee.type) {
        case NID_pkcs7_data: PKCS12_unpack_p7data(safe)
        case NID_pkcs7_encrypted where budget.spend(on: safe.pointee.d.encrypted?.pointee.enc_data?.pointee.algorithm):
            PKCS12_unpack_p7encdata(safe, passphrase, length)
        default: nil
        }
    }
}

extension KeyFile {
    /// - Returns: false when something in the bags cannot be opened.
    fileprivate mutating func add(
        _ bags: OpaquePointer?, _ passphrase: UnsafePointer<CChar>?, _ length: Int32, _ budget: IterationBudget,
        in context: LibraryContext
    ) -> Bool {
        for index in 0..<max(0, OPENSSL_sk_num(bags)) {
            guard let bag = OPENSSL_sk_value(bags, index).map({ OpaquePointer($0) }) else { return false }
            switch PKCS12_SAFEBAG_get_nid(bag) {
            case NID_keyBag:
                guard add(PKCS12_SAFEBAG_get0_p8inf(bag), in: context) else { return false }
            case NID_pkcs8ShroudedKeyBag:
                guard budget.spend(onKey: PKCS12_SAFEBAG_get0_pkcs8(bag)),
                    let key = PKCS12_decrypt_skey(bag, passphrase, length)
                else { return false }
                defer { PKCS8_PRIV_KEY_INFO_free(key) }
                guard add(key, in: context) else { return false }
            case NID_certBag where PKCS12_SAFEBAG_get_bag_nid(bag) == NID_x509Certificate:
                guard let certificate = PKCS12_SAFEBAG_get1_cert(bag) else { return false }
                defer { X509_free(certificate) }
                guard let der = try? DER.encode("a certificate", { i2d_X509(certificate, $0) }) else { return false }
                certificates.append(der)
            case NID_safeContentsBag:
                guard add(PKCS12_SAFEBAG_get0_safes(bag), passphrase, length, budget, in: context) else { return false }
            default:
                others.append(String(cString: OBJ_nid2ln(PKCS12_SAFEBAG_get_nid(bag))))
            }
        }
        return true
    }

    /// - Parameter info: a PKCS8_PRIV_KEY_INFO.
    fileprivate mutating func add(_ info: OpaquePointer?, in context: LibraryContext) -> Bool {
        guard let der = KeyFile.der(info), let key = FoundKey(der, in: context) else { return false }
        privateKeys.append(key)
        return true
    }

    static func der(_ info: OpaquePointer?) -> Secret? {
        guard var bytes = try? DER.encode("a private key", { i2d_PKCS8_PRIV_KEY_INFO(info, $0) }) else { return nil }
        return Secret(copying: &bytes)
    }
}
