package import CPKCS11
internal import KMSSupport

/// Bytes of the caller: a pointer and a length, either of which may be nonsense.
package struct Input {
    private let base: UnsafeRawPointer?
    private let length: CK_ULONG

    package init(raw base: UnsafeRawPointer?, _ length: CK_ULONG) {
        self.base = base
        self.length = length
    }

    package init(_ base: CK_BYTE_PTR?, _ length: CK_ULONG) {
        self.init(raw: base.map { UnsafeRawPointer($0) }, length)
    }

    var isEmpty: Bool { length == 0 }

    /// More than a process can address, in bytes; what is computed from a length does not overflow below it.
    private static var longest: Int { 1 << 47 }

    /// - Throws: CKR_ARGUMENTS_BAD for a null pointer with a length, or a length that no memory has.
    package func bytes() throws(CKError) -> UnsafeRawBufferPointer {
        guard let count = Int(exactly: length), count <= Input.longest, count == 0 || base != nil else {
            throw CKError(CKR_ARGUMENTS_BAD)
        }
        return UnsafeRawBufferPointer(start: base, count: count)
    }

    /// A copy. A length that nothing of its kind has is refused before the memory is looked at.
    ///
    /// - Throws: CKR_ARGUMENTS_BAD, `rv` for more than `limit` bytes, CKR_HOST_MEMORY.
    func copy(atMost limit: Int, or rv: CK_RV) throws(CKError) -> [UInt8] {
        let bytes = try bytes()
        guard bytes.count <= limit else { throw CKError(rv) }
        try HostMemory.require(bytes.count)
        return Array(bytes)
    }

    /// A signature or MAC. Whether it has the right length is for the operation to say; no key makes one of this length.
    func signature() throws(CKError) -> [UInt8] { try copy(atMost: 1 << 16, or: CKR_SIGNATURE_LEN_RANGE) }

    /// What is authenticated and not encrypted, of one message.
    func associatedData() throws(CKError) -> [UInt8] { try copy(atMost: 1 << 20, or: CKR_ARGUMENTS_BAD) }
}

/// Where the caller wants an answer, with the length convention of section 5.2: a null buffer asks for the length, and
/// a buffer that is too small learns it and leaves the operation alive.
///
/// The length that is told is never 0, which the section allows: some hosts (PyKCS11) come back with a buffer of that
/// length, and an empty one has no address, so that their call would be one more question.
package struct Output {
    private let base: CK_BYTE_PTR?
    private let length: CK_ULONG_PTR?

    package init(_ base: CK_BYTE_PTR?, _ length: CK_ULONG_PTR?) {
        self.base = base
        self.length = length
    }

    /// - Returns: whether the caller has room for `count` bytes and wants them now; false after a size query.
    /// - Throws: CKR_BUFFER_TOO_SMALL, CKR_ARGUMENTS_BAD.
    package func wants(_ count: Int) throws(CKError) -> Bool {
        guard let length else { throw CKError(CKR_ARGUMENTS_BAD) }
        let room = length.pointee
        guard base != nil else {
            tell(count)
            return false
        }
        guard room >= CK_ULONG(count) else {
            length.pointee = CK_ULONG(count)
            throw CKError(CKR_BUFFER_TOO_SMALL)
        }
        return true
    }

    /// As `wants`, where a size query gets a more generous answer than what is needed now.
    package func wants(_ count: Int, query: () -> Int) throws(CKError) -> Bool {
        guard base == nil, length != nil else { return try wants(count) }
        tell(query())
        return false
    }

    private func tell(_ count: Int) { length?.pointee = CK_ULONG(clamping: max(1, count)) }

    /// For an answer whose length only its making tells.
    ///
    /// - Parameters:
    ///   - least: the least that it can be; with less room nothing is made.
    ///   - bound: the most that it can be, for a size query, which makes nothing.
    /// - Returns: false after a size query.
    /// - Throws: CKR_BUFFER_TOO_SMALL, with the exact length where it is known.
    package func fill(
        least: Int = 0, bound: Int, _ make: () throws(CKError) -> [UInt8]
    ) throws(CKError) -> Bool {
        try fillInPieces(least: least, bound: bound) { outlet throws(CKError) in outlet.put(try make()) }
    }

    /// As `fill`, for an answer that need not be here as a whole. When `make` fails nothing of it is left in the buffer.
    func fillInPieces(
        least: Int, bound: Int, _ make: (inout Outlet) throws(CKError) -> Void
    ) throws(CKError) -> Bool {
        guard let length else { throw CKError(CKR_ARGUMENTS_BAD) }
        guard let base else {
            tell(bound)
            return false
        }
        guard length.pointee >= CK_ULONG(clamping: least) else {
            tell(bound)
            throw CKError(CKR_BUFFER_TOO_SMALL)
        }
        var outlet = Outlet(base, room: room)
        do throws(CKError) {
            try make(&outlet)
        } catch {
            outlet.wipe()
            throw error
        }
        length.pointee = CK_ULONG(outlet.count)
        guard outlet.isComplete else {
            outlet.wipe()
            throw CKError(CKR_BUFFER_TOO_SMALL)
        }
        return true
    }

    /// Whether the answer, of `bound` bytes at the most, would be written over the data that it is made of.
    func overlaps(_ data: UnsafeRawBufferPointer, bound: Int) -> Bool {
        guard let base, let start = data.baseAddress else { return false }
        let (target, source) = (UInt(bitPattern: base), UInt(bitPattern: start))
        return target <= source ? source - target < UInt(min(room, bound)) : target - source < UInt(data.count)
    }

    /// How much the caller takes, in bytes; 0 for a size query.
    package var room: Int { base == nil ? 0 : length.map { Int(clamping: $0.pointee) } ?? 0 }

    /// Hands over `bytes`, which must not be more than `wants` was asked for.
    package func put(_ bytes: [UInt8]) {
        guard let base, let length else { return }
        bytes.withUnsafeBufferPointer { buffer in
            if let source = buffer.baseAddress { base.update(from: source, count: buffer.count) }
        }
        length.pointee = CK_ULONG(bytes.count)
    }
}

/// A list that the caller may ask the length of first: slots, mechanisms, interfaces.
///
/// - Throws: CKR_ARGUMENTS_BAD, CKR_BUFFER_TOO_SMALL.
func place<Element>(
    _ elements: [Element], into list: UnsafeMutablePointer<Element>?, count: CK_ULONG_PTR?
) throws(CKError) {
    guard let count else { throw CKError(CKR_ARGUMENTS_BAD) }
    let room = count.pointee
    count.pointee = CK_ULONG(elements.count)
    guard let list else { return }
    guard room >= CK_ULONG(elements.count) else { throw CKError(CKR_BUFFER_TOO_SMALL) }
    elements.withUnsafeBufferPointer { buffer in
        if let source = buffer.baseAddress { list.update(from: source, count: buffer.count) }
    }
}

/// Fills one of the structures' fixed-length texts: UTF-8, padded with blanks, cut at a character's end.
func fill<Field>(_ field: inout Field, with text: String) {
    withUnsafeMutableBytes(of: &field) { bytes in
        for index in bytes.indices { bytes[index] = UInt8(ascii: " ") }
        var next = 0
        for character in text {
            let encoded = Array(String(character).utf8)
            guard next + encoded.count <= bytes.count else { return }
            for byte in encoded {
                bytes[next] = byte
                next += 1
            }
        }
    }
}
