// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL

/// Limits the time that a file can demand for testing one passphrase. The file chooses its own iteration counts.
final class IterationBudget {
    /// Java has the same limit. NSS and GnuTLS write the highest usual counts, 600,000 for each part of a file.
    private static var limit: Int64 { 5_000_000 }

    private var remaining: Int64 = IterationBudget.limit
    private(set) var isExceeded: Bool = false

    static var error: KeyFileError {
        KeyFileError(
            "needs more than 5,000,000 iterations to test a passphrase",
            advice: "Export FILE again with fewer iterations, such as OpenSSL's default.")
    }

    /// Returns whether the derivation may run. A missing count means 1.
    func spend(_ iterations: ASN1StringPointer?) -> Bool {
        var count: Int64 = 1
        if let iterations, ASN1_INTEGER_get_int64(&count, iterations) != 1 { count = .max }
        guard count <= remaining else {
            isExceeded = true
            return false
        }
        remaining -= max(0, count)
        return true
    }

    /// The same for a password-based algorithm. OpenSSL limits scrypt itself, and rejects malformed parameters.
    func spend(on algorithm: UnsafePointer<X509_ALGOR>?) -> Bool {
        guard let algorithm else { return true }
        switch OBJ_obj2nid(algorithm.pointee.algorithm) {
        // PBMAC1's parameters have the form of those of PBES2.
        case NID_pbes2, NID_pbmac1:
            return with(PBE2PARAM_it(), of: algorithm) { (scheme: PBE2PARAM) in spend(on: scheme.keyfunc) }
        case NID_id_pbkdf2: return with(PBKDF2PARAM_it(), of: algorithm) { (kdf: PBKDF2PARAM) in spend(kdf.iter) }
        default: return with(PBEPARAM_it(), of: algorithm) { (scheme: PBEPARAM) in spend(scheme.iter) }
        }
    }

    /// The same for PKCS #8's EncryptedPrivateKeyInfo, an X509_SIG.
    func spend(onKey key: OpaquePointer?) -> Bool {
        var algorithm: UnsafePointer<X509_ALGOR>?
        if let key { X509_SIG_get0(key, &algorithm, nil) }
        return spend(on: algorithm)
    }

    private func with<Parameters>(
        _ type: OpaquePointer?, of algorithm: UnsafePointer<X509_ALGOR>, _ body: (Parameters) -> Bool
    ) -> Bool {
        guard let parameters = ASN1_TYPE_unpack_sequence(type, algorithm.pointee.parameter) else { return true }
        defer { ASN1_item_free(OpaquePointer(parameters), type) }
        return body(parameters.load(as: Parameters.self))
    }
}
