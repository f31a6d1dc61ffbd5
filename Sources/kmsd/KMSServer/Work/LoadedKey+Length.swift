// SPDX-License-Identifier: Apache-2.0
internal import KMSModel
internal import KMSStore
internal import OpenSSLCrypto

extension LoadedKey {
    /// How long a signature takes. A key's other operations count as the same.
    var length: QuickWork.Length {
        switch kind {
        // Symmetric keys, and the curves for which OpenSSL has code of their own.
        case nil, .ec(.nistP256)?, .ec(.ed25519)?: .short
        case .rsa(let bits, _)? where bits <= 2048: .middle
        case .ec(.nistP384)?: .middle
        case .ec?, .rsa?, .seeded?: .long
        }
    }
}

extension KMSCore {
    /// Runs an operation with this key, and unless it is short, not on the caller's thread.
    func compute<Value: Sendable>(
        with key: LoadedKey, for principal: Principal, _ context: KMSContext,
        _ operation: @escaping @Sendable () throws -> Value
    ) async throws -> Value {
        guard key.length != .short else { return try operation() }
        return try await keyUse.perform(for: principal, context, operation)
    }
}
