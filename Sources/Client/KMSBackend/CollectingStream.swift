package import KMSSupport

/// A decryption in parts at a KMS that takes everything at once: it is kept until the end.
package final class CollectingStream: CipherStream {
    private let collected = Locked<[UInt8]>([])
    private let decrypt: @Sendable (Ciphertext, Deadline) throws(BackendError) -> Secret

    package init(_ decrypt: @escaping @Sendable (Ciphertext, Deadline) throws(BackendError) -> Secret) {
        self.decrypt = decrypt
    }

    package func update(_ bytes: [UInt8], deadline: Deadline) throws(BackendError) -> [UInt8] {
        collected.withLock { $0 += bytes }
        return []
    }

    package func finish(tag: [UInt8], deadline: Deadline) throws(BackendError) -> Ciphertext {
        let all = collected.withLock { $0 }
        return Ciphertext(try decrypt(Ciphertext(all, tag: tag), deadline).withBytes { Array($0) })
    }
}
