/// Some records of a block of the audit log, by their places in it.
struct AuditPlaces: Equatable, Sendable {
    /// Of a block.
    static var count: Int { 1_024 }

    /// A bit for each place.
    private var words = SIMD16<UInt64>()

    init() {}

    init(_ range: ClosedRange<Int>) {
        for index in words.indices {
            let first = max(range.lowerBound - index * 64, 0)
            let last = min(range.upperBound - index * 64, 63)
            if first <= last { words[index] = (UInt64.max >> UInt64(63 - last)) & (UInt64.max << UInt64(first)) }
        }
    }

    static func & (left: AuditPlaces, right: AuditPlaces) -> AuditPlaces {
        var both = AuditPlaces()
        both.words = left.words & right.words
        return both
    }

    static func | (left: AuditPlaces, right: AuditPlaces) -> AuditPlaces {
        var either = AuditPlaces()
        either.words = left.words | right.words
        return either
    }

    static func - (left: AuditPlaces, right: AuditPlaces) -> AuditPlaces {
        var rest = AuditPlaces()
        rest.words = left.words & ~right.words
        return rest
    }

    /// How many they are.
    var total: Int { words.indices.reduce(0) { $0 + words[$1].nonzeroBitCount } }

    /// - Parameter place: from 0 to `count` - 1.
    mutating func insert(_ place: Int) { words[place / 64] |= 1 << UInt64(place % 64) }

    mutating func insert(_ range: ClosedRange<Int>) { for place in range { insert(place) } }

    /// Takes out the last one.
    mutating func popLast() -> Int? {
        for index in words.indices.reversed() where words[index] != 0 {
            let bit = 63 - words[index].leadingZeroBitCount
            words[index] &= ~(1 << UInt64(bit))
            return index * 64 + bit
        }
        return nil
    }

    // MARK: Stored

    /// What a bit for each place takes.
    private static var mapSize: Int { count / 8 }

    /// Two bytes for each, the last one first, while that is shorter than a bit for each place.
    var bytes: [UInt8] {
        guard total * 2 < AuditPlaces.mapSize else {
            return words.indices.flatMap { index in withUnsafeBytes(of: words[index].littleEndian) { Array($0) } }
        }
        var bytes: [UInt8] = []
        var rest = self
        while let place = rest.popLast() { bytes += [UInt8(place & 0xFF), UInt8(place >> 8)] }
        return bytes
    }

    /// nil: these bytes are none of `bytes`.
    init?(bytes: [UInt8]) {
        guard bytes.count < AuditPlaces.mapSize else {
            guard bytes.count == AuditPlaces.mapSize else { return nil }
            for (index, byte) in bytes.enumerated() { words[index / 8] |= UInt64(byte) << UInt64(index % 8 * 8) }
            return
        }
        guard bytes.count % 2 == 0 else { return nil }
        for index in stride(from: 0, to: bytes.count, by: 2) {
            let place = Int(bytes[index]) | Int(bytes[index + 1]) << 8
            guard place < AuditPlaces.count else { return nil }
            insert(place)
        }
    }
}
