internal import COpenSSL
internal import KMSModel
internal import KMSSupport

/// A private OSSL_LIB_CTX: OpenSSL's providers and algorithms without the host's configuration, engines or providers.
///
/// Inside a host whose openssl.cnf names our own module as engine or provider, the default context would lead back to
/// us. Everything in this target therefore takes a context and fetches from it.
package final class LibraryContext: @unchecked Sendable {
    // @unchecked: OSSL_LIB_CTX locks for itself.
    //
    // Never freed: a thread that drew random numbers from a context and ends after it crashes in OpenSSL 3.0's thread
    // clean-up. A process makes one.
    package let pointer: OpaquePointer
    /// Fetching costs as much as a short digest, so it happens once. Never freed either.
    private let digests = Locked<[HashAlgorithm: OpaquePointer]>([:])
    /// To make one takes longer than to compute a point with it. Never freed either.
    private let groups = Locked<[String: OpaquePointer]>([:])
    /// A process can have only some hundred contexts, so `withOldCiphers` creates one.
    private let oldCiphers: Locked<LibraryContext?> = Locked(nil)

    let parsedCertificates: ParsedCertificates?

    /// - Parameter cachesCertificates: for a program that checks many chains.
    package init(cachesCertificates: Bool = false) throws(CryptoError) {
        parsedCertificates = cachesCertificates ? ParsedCertificates() : nil
        guard let context = OSSL_LIB_CTX_new() else { throw CryptoError("cannot create an OpenSSL library context") }
        pointer = context
    }

    /// A context that also has the ciphers of old files, such as RC2 and DES; nil: OpenSSL's legacy provider is not
    /// installed.
    func withOldCiphers() -> LibraryContext? {
        guard let context = oldCiphers.withLock({ $0 }) ?? (try? LibraryContext()) else { return nil }
        oldCiphers.withLock { $0 = context }
        return ErrorQueue.untouched {
            // One that is named takes the place of the default provider, unless that is named, too.
            let isLoaded = ["default", "legacy"].allSatisfy { (name: String) in
                OSSL_PROVIDER_load(context.pointer, name) != nil
            }
            return isLoaded ? context : nil
        }
    }

    /// The EVP_MD of an algorithm, which stays the context's; nil when OpenSSL has none.
    func digest(_ algorithm: HashAlgorithm) -> OpaquePointer? {
        LibraryContext.kept(
            algorithm, in: digests, make: { algorithm.openSSLName.flatMap { EVP_MD_fetch(pointer, $0, nil) } },
            free: EVP_MD_free)
    }

    /// The EC_GROUP of a curve, by its short name, which stays the context's; nil when OpenSSL has none.
    func group(_ curve: String) -> OpaquePointer? {
        LibraryContext.kept(
            curve, in: groups, make: { EC_GROUP_new_by_curve_name_ex(pointer, nil, OBJ_txt2nid(curve)) },
            free: EC_GROUP_free)
    }

    /// Several threads may make one at once; the first one stays.
    private static func kept<Name: Hashable>(
        _ name: Name, in table: Locked<[Name: OpaquePointer]>, make: () -> OpaquePointer?,
        free: (OpaquePointer?) -> Void
    ) -> OpaquePointer? {
        if let known = table.withLock({ $0[name] }) { return known }
        guard let new = make() else { return nil }
        let kept = table.withLock { table in
            let kept = table[name] ?? new
            table[name] = kept
            return kept
        }
        if kept != new { free(new) }
        return kept
    }

    /// False once OPENSSL_cleanup has begun, which runs when a process exits.
    package static var canBeUsed: Bool {
        ErrorQueue.untouched { OPENSSL_init_crypto(0, nil) == 1 }
    }

    /// Runs `body` with this context as the thread's default, the error queue as it was afterwards.
    package func asDefault<Result, Failure: Error>(_ body: () throws(Failure) -> Result) throws(Failure) -> Result {
        let previous = OSSL_LIB_CTX_set0_default(pointer)
        ERR_set_mark()
        defer {
            ERR_pop_to_mark()
            OSSL_LIB_CTX_set0_default(previous)
        }
        return try body()
    }
}

/// An operation of OpenSSL failed. The message carries OpenSSL's reason, never data.
package struct CryptoError: Error, Sendable, CustomStringConvertible {
    package var description: String
    /// The input is in none of the expected formats, so nothing is known about its content.
    package var isUnknownFormat: Bool

    package init(_ description: String, isUnknownFormat: Bool = false) {
        self.description = description
        self.isUnknownFormat = isUnknownFormat
    }
}
