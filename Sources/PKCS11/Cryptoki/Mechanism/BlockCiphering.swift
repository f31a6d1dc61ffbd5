internal import CPKCS11
internal import KMSBackend
internal import KMSModel
internal import KMSSupport

/// Encryption or decryption with a secret key. In one part it is one request; in parts each goes on as it comes: hosts
/// with buffers of fixed size expect from each part what OpenSSL would give (pkcs11-tool 0.23). Only a decryption with
/// GCM has no output before its end, so its parts are collected into large requests.
final class BlockCiphering: Ciphering, @unchecked Sendable {
    // @unchecked: one thread at a time, see Operations.swift.

    /// What one request carries, in bytes. Fortanix's limit for a request is some 350 KB.
    private static var pieceLength: Int { 256 << 10 }
    /// The longest plaintext that waits in memory for its tag.
    private static var longestWithheld: Int { 1 << 30 }

    private let direction: CipherDirection
    private let use: BlockCipherUse
    private let key: KeyInUse
    private let lengths: CipherLengths

    /// Input that has gone nowhere yet.
    private var held: [UInt8] = []
    /// Output that the caller had no room for, or may not see before the tag is verified.
    private var ready: [UInt8] = []
    private var stream: (any CipherStream)?
    /// Bytes that went into the stream and came out of it.
    private var sent = 0
    private var received = 0
    private var result: [UInt8]?

    init(_ direction: CipherDirection, _ use: BlockCipherUse, _ key: KeyInUse) throws(CKError) {
        guard let lengths = CipherLengths(use.cipher) else { throw CKError(CKR_MECHANISM_INVALID) }
        self.direction = direction
        self.use = use
        self.key = key
        self.lengths = lengths
    }

    deinit {
        held.withUnsafeMutableBytes { Secret.wipe($0) }
        ready.withUnsafeMutableBytes { Secret.wipe($0) }
        result?.withUnsafeMutableBytes { Secret.wipe($0) }
    }

    private var mode: CipherMode { lengths.mode }
    /// Modes without parts travel in one request, and no KMS takes a longer one than this.
    private var longestInput: Int {
        guard !isOpening else { return BlockCiphering.longestWithheld + lengths.tag }
        return mode.isMultiPart || mode == .ecb ? use.longestInput : 1 << 20
    }
    /// Nothing of a plaintext is shown before its tag is verified.
    private var isOpening: Bool { mode == .gcm && direction == .decrypt }

    // MARK: Lengths

    func bound(all count: Int) -> Int {
        if let result { return result.count }
        let total = held.count + sent - received + ready.count + count
        return direction == .encrypt ? lengths.ciphertext(of: total) : lengths.longestPlaintext(in: total)
    }

    func least(all count: Int) -> Int {
        if let result { return result.count }
        let total = held.count + sent + count
        guard direction == .encrypt ? lengths.accepts(plaintext: total) : lengths.accepts(ciphertext: total) else {
            return 0
        }
        let all = direction == .encrypt ? lengths.ciphertext(of: total) : lengths.shortestPlaintext(in: total)
        return max(0, all - received + ready.count)
    }

    func bound(adding count: Int) -> Int {
        max(required(adding: count), ready.count + held.count + sent % unit + count)
    }

    /// The stream gives nothing for less input than this.
    private var unit: Int { mode == .ctr || mode == .gcm ? 1 : lengths.block }

    func required(adding count: Int) -> Int {
        guard !isOpening, mode != .kw, mode != .kwp else { return 0 }
        var given = (sent + count) / unit * unit
        // The last block may be all padding, so it waits for the end. Hosts count on that (pkcs11-tool 0.23).
        if mode == .cbc, direction == .decrypt { given = max(received, given - lengths.block) }
        return ready.count + given - received
    }

    /// How much of what is held and of `count` more bytes can go on now.
    private func sendable(adding count: Int) -> Int {
        let total = held.count + count
        switch mode {
        case .kw, .kwp: return 0
        // The last bytes may be the tag, and what fits into one request needs no stream.
        case .gcm where isOpening: return max(0, total - lengths.tag - 1) / Self.pieceLength * Self.pieceLength
        case .gcm, .ctr, .ecb, .cbc, .cbcNoPad: return total
        }
    }

    // MARK: Work

    func update(_ bytes: UnsafeRawBufferPointer, room: Int) throws(CKError) -> [UInt8] {
        guard bytes.count <= longestInput - held.count - sent else { throw CKError(lengthError) }
        // For what is held and for the result, which are copied as they grow.
        try HostMemory.require(6 * (held.count + ready.count + bytes.count))
        try send(sendable(adding: bytes.count), of: bytes)
        guard !isOpening, !ready.isEmpty else { return [] }
        let output = Array(ready.prefix(room))
        ready.removeFirst(output.count)
        return output
    }

    /// Sends the first `count` bytes of what is held and of `bytes`, and holds the rest.
    ///
    /// Piece by piece out of the caller's memory: of a length that the KMS refuses no more than that is ever copied.
    private func send(_ count: Int, of bytes: UnsafeRawBufferPointer) throws(CKError) {
        var rest = bytes[...]
        var left = count
        while left > 0 {
            let length = min(left, BlockCiphering.pieceLength)
            var piece = Array(held.prefix(length))
            held.removeFirst(piece.count)
            let new = rest.prefix(length - piece.count)
            piece.append(contentsOf: new)
            rest = rest.dropFirst(new.count)
            let output = try send(piece)
            ready += output
            received += output.count
            left -= length
        }
        sent += count
        held.append(contentsOf: rest)
    }

    private func send(_ piece: [UInt8]) throws(CKError) -> [UInt8] {
        if stream == nil { stream = try begin() }
        guard let stream else { return [] }
        return try perform(sending: piece.count) { deadline throws(BackendError) in
            try stream.update(piece, deadline: deadline)
        }
    }

    func finish() throws(CKError) -> [UInt8] {
        if let result { return result }
        try checkLength(held.count + sent)
        let output =
            if stream != nil { try finishStream() } else {
                try held.withBytes { bytes throws(CKError) in try request(bytes) }
            }
        result = output
        return output
    }

    private func finishStream() throws(CKError) -> [UInt8] {
        let tag = isOpening ? Array(held.suffix(lengths.tag)) : []
        let rest = held.count - tag.count
        try send(rest, of: UnsafeRawBufferPointer(start: nil, count: 0))
        guard let stream else { return [] }
        let end = try perform { deadline throws(BackendError) in try stream.finish(tag: tag, deadline: deadline) }
        guard end.tag.count == (direction == .encrypt ? lengths.tag : 0) else { throw CKError(CKR_DEVICE_ERROR) }
        return ready + end.bytes + end.tag
    }

    func once(_ bytes: UnsafeRawBufferPointer) throws(CKError) -> [UInt8] {
        guard try isLong(bytes) else { return try request(bytes) }
        let copy = try BlockCiphering(direction, use, key)
        let begin = try copy.update(bytes, room: .max)
        return begin + (try copy.finish())
    }

    func once(_ bytes: UnsafeRawBufferPointer, into outlet: inout Outlet) throws(CKError) {
        guard try isLong(bytes), !isOpening else { return outlet.put(try once(bytes)) }
        let copy = try BlockCiphering(direction, use, key)
        for start in stride(from: 0, to: bytes.count, by: BlockCiphering.pieceLength) {
            let piece = bytes[start..<min(start + BlockCiphering.pieceLength, bytes.count)]
            outlet.put(try copy.update(UnsafeRawBufferPointer(rebasing: piece), room: .max))
        }
        outlet.put(try copy.finish())
    }

    /// Whether it takes several requests.
    ///
    /// - Throws: CKR_DATA_LEN_RANGE, CKR_ENCRYPTED_DATA_LEN_RANGE.
    private func isLong(_ bytes: UnsafeRawBufferPointer) throws(CKError) -> Bool {
        guard bytes.count <= longestInput else { throw CKError(lengthError) }
        try checkLength(bytes.count)
        return bytes.count > BlockCiphering.pieceLength && (mode.isMultiPart || mode == .ecb)
    }

    /// Everything in one request.
    private func request(_ bytes: UnsafeRawBufferPointer) throws(CKError) -> [UInt8] {
        try HostMemory.require(2 * bytes.count)
        switch direction {
        case .encrypt:
            let sealed = try key.encrypt(Secret(bytes), use.cipher)
            guard sealed.tag.count == lengths.tag else { throw CKError(CKR_DEVICE_ERROR) }
            return sealed.bytes + sealed.tag
        case .decrypt:
            let sealed = Ciphertext(Array(bytes.dropLast(lengths.tag)), tag: Array(bytes.suffix(lengths.tag)))
            return try key.decrypt(sealed, use.cipher).withBytes { Array($0) }
        }
    }

    private func begin() throws(CKError) -> any CipherStream {
        try key.token.perform(what, .operation(invalid: invalid), on: key.object.keyID, using: key.mechanism) {
            (backend, deadline) throws(BackendError) in
            if let chained = ChainedRequests(direction, use.cipher, key: key.object.keyID, at: backend) {
                return chained
            }
            return try backend.stream(direction, with: use.cipher, key: key.object.keyID, deadline: deadline)
        }
    }

    private func perform<Result>(
        sending count: Int = 0, _ body: (Deadline) throws(BackendError) -> Result
    ) throws(CKError) -> Result {
        try key.token.perform(
            what, .operation(invalid: invalid), on: key.object.keyID, using: key.mechanism, sending: count
        ) {
            (_, deadline) throws(BackendError) in
            try body(deadline)
        }
    }

    private var what: String {
        "\(direction == .encrypt ? "C_Encrypt" : "C_Decrypt") with key \"\(key.object.title)\""
    }

    private var invalid: CK_RV { direction == .encrypt ? CKR_DATA_INVALID : CKR_ENCRYPTED_DATA_INVALID }
    private var lengthError: CK_RV { direction == .encrypt ? CKR_DATA_LEN_RANGE : CKR_ENCRYPTED_DATA_LEN_RANGE }

    /// - Throws: CKR_DATA_LEN_RANGE, CKR_ENCRYPTED_DATA_LEN_RANGE.
    private func checkLength(_ count: Int) throws(CKError) {
        let isGood = direction == .encrypt ? lengths.accepts(plaintext: count) : lengths.accepts(ciphertext: count)
        guard isGood else { throw CKError(lengthError) }
    }
}
