// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// Multi-part ECB, CBC or CTR, as single requests: each begins with the IV or counter at which the last one has ended.
///
/// A KMS's own multi-part operation would need two more requests, to start and to finish.
final class ChainedRequests: CipherStream, @unchecked Sendable {
    // @unchecked: one thread at a time, as the protocol says.
    private let direction: CipherDirection
    private let type: ObjectType
    private let mode: CipherMode
    private let key: KeyID
    private let backend: any Backend
    private var iv: [UInt8]
    /// The input of the block that is not yet complete.
    private var partial: [UInt8] = []
    /// With padding: the output that follows if no more input comes. A plaintext still has its padding.
    private var lastBlock: [UInt8]?

    private var blockSize: Int { SymmetricCipher.blockSize(of: type) }

    /// nil for any other mode.
    init?(_ direction: CipherDirection, _ cipher: Cipher, key: KeyID, at backend: any Backend) {
        guard case .symmetric(let type, let mode, let iv, _, _) = cipher, [.ecb, .cbc, .cbcNoPad, .ctr].contains(mode)
        else { return nil }
        self.direction = direction
        self.type = type
        self.mode = mode
        self.iv = iv
        self.key = key
        self.backend = backend
    }

    deinit {
        partial.withUnsafeMutableBytes { Secret.wipe($0) }
        lastBlock?.withUnsafeMutableBytes { Secret.wipe($0) }
    }

    /// A failure changes nothing, so the call can be repeated after a new login.
    func update(_ bytes: [UInt8], deadline: Deadline) throws(BackendError) -> [UInt8] {
        var input = partial + bytes
        defer { input.withUnsafeMutableBytes { Secret.wipe($0) } }
        let whole = input.count / blockSize * blockSize
        var output: [UInt8] = []
        switch (mode, direction) {
        case (.ctr, _):
            // The partial block is sent again, because a request cannot begin within a block.
            output = Array(try request(input[...], .ctr, deadline).dropFirst(partial.count))
            let counter = iv.reduce(UInt128(0)) { $0 << 8 | UInt128($1) } &+ UInt128(whole / blockSize)
            iv = withUnsafeBytes(of: counter.bigEndian, Array.init)
        case (.cbc, .encrypt) where whole == 0: lastBlock = nil
        case _ where whole == 0: break
        case (.cbc, .encrypt):
            output = try request(input[...], .cbc, deadline)
            lastBlock = Array(output.suffix(blockSize))
            output.removeLast(blockSize)
        case (.cbc, .decrypt):
            output = try (lastBlock ?? []) + request(input[..<whole], .cbcNoPad, deadline)
            lastBlock = Array(output.suffix(blockSize))
            output.removeLast(blockSize)
        default: output = try request(input[..<whole], mode, deadline)
        }
        if whole > 0, mode == .cbc || mode == .cbcNoPad {
            iv = Array((direction == .encrypt ? output : input)[whole - blockSize..<whole])
        }
        partial.withUnsafeMutableBytes { Secret.wipe($0) }
        partial = Array(input[whole...])
        return output
    }

    /// The caller has checked the total length.
    func finish(tag: [UInt8], deadline: Deadline) throws(BackendError) -> Ciphertext {
        guard mode == .cbc else { return Ciphertext([]) }
        guard direction == .decrypt else {
            if let lastBlock { return Ciphertext(lastBlock) }
            return Ciphertext(try request(partial[...], .cbc, deadline))
        }
        guard let lastBlock, let padding = lastBlock.last, (1...blockSize).contains(Int(padding)),
            Secret(Array(lastBlock.suffix(Int(padding)))).equals(Secret(Array(repeating: padding, count: Int(padding))))
        else { throw BackendError(.invalid, "decrypt: the padding is wrong") }
        return Ciphertext(lastBlock.dropLast(Int(padding)))
    }

    private func request(_ bytes: ArraySlice<UInt8>, _ mode: CipherMode, _ deadline: Deadline) throws(BackendError)
        -> [UInt8]
    {
        let cipher = Cipher.symmetric(type, mode, iv: iv, associatedData: [], tagLength: 0)
        let output =
            switch direction {
            case .encrypt: try backend.encrypt(Secret(bytes), with: cipher, key: key, deadline: deadline).bytes
            case .decrypt:
                try backend.decrypt(Ciphertext(Array(bytes)), with: cipher, key: key, deadline: deadline)
                    .withBytes { Array($0) }
            }
        guard output.count == CipherLengths(cipher)?.ciphertext(of: bytes.count) else {
            throw BackendError(.protocolViolation, "the KMS returned \(output.count) bytes for \(bytes.count)")
        }
        return output
    }
}
