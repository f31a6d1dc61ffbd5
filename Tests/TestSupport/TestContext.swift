import OpenSSLCrypto

/// One library context for all tests: a process can have some hundred, and they are never freed.
package enum TestContext {
    private static let context = Result { try LibraryContext() }

    package static func get() throws -> LibraryContext { try context.get() }
}
