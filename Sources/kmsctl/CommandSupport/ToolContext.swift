import OpenSSLCrypto

/// The one library context of kmsctl: a process can have some hundred, and they are never freed.
package enum ToolContext {
    private static let context = Result { () throws(CryptoError) in try LibraryContext(cachesCertificates: true) }

    package static func get() throws(CryptoError) -> LibraryContext { try context.get() }
}
