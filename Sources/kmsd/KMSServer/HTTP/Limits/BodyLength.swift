internal import HTTPTypes

/// What the head of a request says of its body.
extension HTTPRequest {
    var hasBody: Bool { bodyLength ?? 0 > 0 || headerFields[.transferEncoding] != nil }

    /// Whether the body is known to be of the size of an ordinary signature's.
    var hasShortBody: Bool { bodyLength.map { $0 <= 16_384 } ?? false }

    var hasLongBody: Bool { hasBody && !hasShortBody }

    /// In bytes; nil for one that comes in chunks, and where there is none.
    var bodyLength: Int? { headerFields[.contentLength].flatMap(Int.init) }
}
