internal import KMSModel
package import KMSSupport

/// HMAC-SHA256 of many messages under one key, on any threads.
package final class KeyedHash: Sendable {
    private struct Idle: @unchecked Sendable {
        // @unchecked: an object is in the list or with the one thread that took it.
        var codes: [MessageAuthentication] = []
    }

    /// Objects for reuse. Creating one takes longer than hashing most messages.
    private let idle = Locked(Idle())
    private let key: Secret
    private let context: LibraryContext

    package init(key: Secret, in context: LibraryContext) throws(CryptoError) {
        self.key = key
        self.context = context
        let first = try make()
        idle.withLock { $0.codes.append(first) }
    }

    private func make() throws(CryptoError) -> MessageAuthentication {
        try MessageAuthentication(.hmac(.sha256), keyType: .hmac, key: key, in: context)
    }

    /// In one piece, because each `update` takes as long as some hundred bytes.
    package func code(_ message: [UInt8]) -> [UInt8] {
        do throws(CryptoError) {
            let code: MessageAuthentication
            if let ready = idle.withLock({ $0.codes.popLast() }) { code = ready } else { code = try make() }
            try message.withBytes { bytes throws(CryptoError) in try code.update(bytes) }
            let result = try code.finish()
            if (try? code.restart(key: key)) != nil { idle.withLock { $0.codes.append(code) } }
            return result
        } catch {
            // Only for want of memory, at which Swift's arrays end the process, too.
            fatalError("\(error)")
        }
    }
}
