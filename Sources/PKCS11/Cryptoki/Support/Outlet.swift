internal import CPKCS11
internal import KMSSupport

/// The caller's buffer while an answer is put into it, piece by piece.
struct Outlet {
    private let base: CK_BYTE_PTR
    private let room: Int
    private var written = 0
    /// Of the whole answer, in bytes, with what there was no room for.
    private(set) var count = 0

    init(_ base: CK_BYTE_PTR, room: Int) {
        self.base = base
        self.room = room
    }

    var isComplete: Bool { written == count }

    /// A piece that does not fit is counted only, and so are those after it.
    mutating func put(_ bytes: [UInt8]) {
        if isComplete, bytes.count <= room - written {
            bytes.withUnsafeBufferPointer { buffer in
                if let source = buffer.baseAddress { (base + written).update(from: source, count: buffer.count) }
            }
            written += bytes.count
        }
        count += bytes.count
    }

    /// Zeros for what was written: it may be half a plaintext.
    func wipe() { Secret.wipe(UnsafeMutableRawBufferPointer(start: base, count: written)) }
}
