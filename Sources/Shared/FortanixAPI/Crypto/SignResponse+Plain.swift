internal import FoundationEssentials
internal import Glibc
internal import KMSModel

/// A `SignResponse` as the client wants it that has asked for it: with bytes that need no further copy.
package struct ReceivedSignature: Decodable, Sendable {
    package let kid: String?
    /// As in `SignResponse`.
    package let bytes: [UInt8]

    package init(from decoder: any Decoder) throws {
        let response = try SignResponse(from: decoder)
        kid = response.kid
        bytes = Array(response.signature)
    }

    /// Reads an answer of the form that practically all have, as `SignRequest.init(plain:)` does; for that,
    /// `JSONDecoder` takes as long as the rest of a request's way through this process.
    ///
    /// nil for everything else, also for what is wrong: the decoder then says what it is.
    ///
    /// - Parameter expected: the name of the key that was asked for, which an answer mostly repeats.
    package init?(plain text: [UInt8], expecting expected: String? = nil) {
        let signature = text.withUnsafeBufferPointer { text in
            var reader = PlainJSON(text)
            let signature = ReceivedSignature(&reader, expecting: expected)
            return reader.isAtEnd ? signature : nil
        }
        guard let signature else { return nil }
        self = signature
    }

    fileprivate init?(_ reader: inout PlainJSON, expecting expected: String?) {
        var kid: String?
        var signature: [UInt8]?
        let isPlain = reader.fields { name, reader in
            if kid == nil, name.holds("kid") {
                kid = reader.text(expecting: expected)
                return kid != nil
            }
            guard signature == nil, name.holds("signature") else { return false }
            signature = reader.quoted().flatMap { Base64.read($0) }
            return signature != nil
        }
        guard isPlain, let signature else { return nil }
        self.kid = kid
        bytes = signature
    }
}

/// One result of POST /crypto/v1/keys/batch/sign.
package struct ReceivedBatchItem: Decodable, Sendable {
    package var status: Int
    /// The position of the request. Only kmsd sends it.
    package var index: Int?
    package var body: ReceivedSignature?
    package var error: String?

    /// As `ReceivedSignature.init(plain:expecting:)`, for a batch without errors.
    package static func list(plain text: [UInt8], expecting expected: String? = nil) -> [ReceivedBatchItem]? {
        text.withUnsafeBufferPointer { text in
            var reader = PlainJSON(text)
            return reader.wholeArray { reader in
                var item = ReceivedBatchItem(status: 0)
                return reader.fields { item.read($0, &$1, expecting: expected) } && item.status == 200 ? item : nil
            }
        }
    }

    private mutating func read(
        _ name: UnsafeBufferPointer<UInt8>, _ reader: inout PlainJSON, expecting expected: String?
    ) -> Bool {
        if status == 0, name.holds("status") {
            status = reader.number() ?? 0
            return status != 0
        }
        if index == nil, name.holds("index") {
            index = reader.number()
            return index != nil
        }
        guard body == nil, name.holds("body") else { return false }
        body = ReceivedSignature(&reader, expecting: expected)
        return body != nil
    }
}

extension PlainJSON {
    /// As `text`; what is expected needs no new string.
    fileprivate mutating func text(expecting expected: String?) -> String? {
        guard let found = quoted() else { return nil }
        guard var expected, expected.withUTF8({ found.holds($0) }), PlainJSON.isPlain(found) else {
            return PlainJSON.text(found)
        }
        return expected
    }
}

extension UnsafeBufferPointer<UInt8> {
    fileprivate func holds(_ name: StaticString) -> Bool { name.withUTF8Buffer { holds($0) } }

    fileprivate func holds(_ other: UnsafeBufferPointer<UInt8>) -> Bool {
        guard count == other.count else { return false }
        guard let first = baseAddress, let second = other.baseAddress else { return true }
        return memcmp(first, second, count) == 0
    }
}
