internal import OpenSSLCrypto

/// What is read beside the file.
struct ConfigurationScope {
    /// The value of a variable that is set and not empty.
    var environment: (String) -> String? = { _ in nil }
    /// Reads keys and certificates; nil: one of its own for each.
    var context: LibraryContext?
    /// false: for a program that only asks where the KMS is, and may not read these files.
    var hasCredentials = true
    /// nil outside of tests.
    var tokenTransports: (any TokenTransports)?

    func libraryContext() throws(ConfigurationError) -> LibraryContext {
        guard let context = context ?? (try? LibraryContext()) else {
            throw ConfigurationError("OpenSSL is out of memory")
        }
        return context
    }
}
