// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL
package import KMSModel
internal import KMSSupport

/// Computes μ, the 64 bytes that ML-DSA signs in place of a message (FIPS 204, algorithms 2 and 7). Not thread-safe.
package final class MessageRepresentative {
    package static var length: Int { 64 }
    package static var maxContext: Int { 255 }
    private static var maxKeptMessage: Int { 65_536 }

    private let pointer: OpaquePointer?
    private var message: SigningAlgorithm.Message?

    package init(_ key: PublicKey, context: [UInt8]) throws(CryptoError) {
        pointer = EVP_MD_CTX_new()
        message = SigningAlgorithm.Message(context: context)
        guard let raw = key.raw, let count = UInt8(exactly: context.count) else {
            throw CryptoError("ML-DSA needs an ML-DSA key, and a context of at most \(Self.maxContext) bytes")
        }
        try start(with: raw.bytes, in: key.context)
        try start(with: output() + [0, count] + context, in: key.context)
    }

    deinit { EVP_MD_CTX_free(pointer) }

    package func update(_ bytes: UnsafeRawBufferPointer) throws(CryptoError) {
        guard EVP_DigestUpdate(pointer, bytes.baseAddress, bytes.count) == 1 else { throw Self.failure }
        if bytes.count > Self.maxKeptMessage - (message?.bytes.count ?? 0) { message = nil }
        message?.bytes.append(contentsOf: bytes)
    }

    package func finish(with last: [UInt8] = []) throws(CryptoError) -> (input: [UInt8], algorithm: SigningAlgorithm) {
        try last.withBytes(update)
        return (try output(), .mldsa(message))
    }

    private static var failure: CryptoError { CryptoError("OpenSSL cannot compute SHAKE256") }

    private func start(with bytes: [UInt8], in library: LibraryContext) throws(CryptoError) {
        let method = EVP_MD_fetch(library.pointer, "SHAKE-256", nil)
        defer { EVP_MD_free(method) }
        guard pointer != nil, method != nil, EVP_DigestInit_ex2(pointer, method, nil) == 1,
            EVP_DigestUpdate(pointer, bytes, bytes.count) == 1
        else { throw Self.failure }
    }

    private func output() throws(CryptoError) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: Self.length)
        guard EVP_DigestFinalXOF(pointer, &bytes, Self.length) == 1 else { throw Self.failure }
        return bytes
    }
}
