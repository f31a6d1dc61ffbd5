internal import KMSSupport

/// Collects an answer: its body up to a limit, and the lines of its head.
///
/// The body in pieces: one array that grows would leave the host's heap with holes of many megabytes, which the C library
/// keeps, after an answer that was too large. Used by the thread that has the handle.
final class ResponseReceiver {
    /// Why the rest of an answer is not taken.
    enum Refusal {
        case tooLarge
        case noMemory
    }

    @exclusivity(unchecked) private var first: [UInt8] = []
    @exclusivity(unchecked) private var more: [[UInt8]] = []
    private let limit: Int
    @exclusivity(unchecked) private(set) var count = 0
    @exclusivity(unchecked) private(set) var refusal: Refusal?
    @exclusivity(unchecked) private var head: [UInt8] = []

    /// In bytes; most answers have less.
    private static var pieceSize: Int { 64 << 10 }
    private static var maximumHead: Int { 64 << 10 }

    init(limit: Int) { self.limit = limit }

    /// Before each request.
    func begin() {
        _ = takeBody()
        refusal = nil
    }

    func receive(_ bytes: UnsafeRawBufferPointer) -> Bool {
        guard bytes.count <= limit - count else {
            refusal = .tooLarge
            return false
        }
        guard HostMemory.hasRoom(forMessageOf: count + bytes.count) else {
            refusal = .noMemory
            return false
        }
        if count == 0 {
            first = Array(bytes)
        } else if more.isEmpty, first.count + bytes.count <= ResponseReceiver.pieceSize {
            first.append(contentsOf: bytes)
        } else if let last = more.indices.last, more[last].count + bytes.count <= ResponseReceiver.pieceSize {
            more[last].append(contentsOf: bytes)
        } else {
            more.append(Array(bytes))
        }
        count += bytes.count
        return true
    }

    func takeBody() -> [UInt8] {
        defer { (first, more, count) = ([], [], 0) }
        if more.isEmpty { return first }
        var body: [UInt8] = []
        body.reserveCapacity(count)
        body.append(contentsOf: first)
        for piece in more { body.append(contentsOf: piece) }
        return body
    }

    /// One line of a head. An answer may come after others: 100 Continue.
    func receiveHead(_ line: UnsafeRawBufferPointer) {
        // The first letter rules out most lines at once.
        if line.first == UInt8(ascii: "H"), line.starts(with: "HTTP/".utf8) { head.removeAll(keepingCapacity: true) }
        if head.count + line.count <= ResponseReceiver.maximumHead { head.append(contentsOf: line) }
    }

    /// A header of the last answer, when it is short and printable.
    ///
    /// - Parameter name: in lower case.
    func header(_ name: String, maxLength: Int = 128) -> String? {
        for line in head.split(separator: UInt8(ascii: "\n")) {
            let parts = String(decoding: line, as: UTF8.self).split(separator: ":", maxSplits: 1)
            guard parts.count == 2, parts[0].lowercased() == name else { continue }
            let text = parts[1].split(whereSeparator: \.isWhitespace).joined(separator: " ")
            let isFit = (1...maxLength).contains(text.utf8.count) && text.utf8.allSatisfy { $0 >= 0x20 && $0 < 0x7F }
            return isFit ? text : nil
        }
        return nil
    }
}

/// CURLOPT_WRITEFUNCTION; the context is the `ResponseReceiver`. Any count but the given one ends the transfer.
func receiveCallback(
    bytes: UnsafeMutablePointer<CChar>?, size: Int, count: Int, context: UnsafeMutableRawPointer?
) -> Int {
    let (total, overflow) = size.multipliedReportingOverflow(by: count)
    guard let context, let bytes, !overflow else { return 0 }
    let receiver = Unmanaged<ResponseReceiver>.fromOpaque(context).takeUnretainedValue()
    return receiver.receive(UnsafeRawBufferPointer(start: bytes, count: total)) ? total : 0
}

/// CURLOPT_HEADERFUNCTION, as `receiveCallback`.
func receiveHeadCallback(
    bytes: UnsafeMutablePointer<CChar>?, size: Int, count: Int, context: UnsafeMutableRawPointer?
) -> Int {
    let (total, overflow) = size.multipliedReportingOverflow(by: count)
    guard let context, let bytes, !overflow else { return 0 }
    let receiver = Unmanaged<ResponseReceiver>.fromOpaque(context).takeUnretainedValue()
    receiver.receiveHead(UnsafeRawBufferPointer(start: bytes, count: total))
    return total
}
