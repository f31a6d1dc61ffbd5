internal import FoundationEssentials
internal import KMSSupport

/// A line of an archive: a record, exactly the bytes that the chain covers, or a mark, which says where in the chain it
/// stands. The first and the last line are marks, and there are some between, so that a change can be located.
package enum ArchiveLine {
    case record(ArraySlice<UInt8>)
    case mark(AuditLink.Mark)

    private struct MarkText: Decodable {
        struct Place: Decodable {
            var sequence: Int64
            var chain: String
        }
        var mark: Place
    }

    private static var beginning: [UInt8] { Array("{\"mark\":".utf8) }

    /// nil for a mark that cannot be read.
    init?(_ line: ArraySlice<UInt8>) {
        // A record begins with another name: those of `AuditRecord`.
        guard line.starts(with: ArchiveLine.beginning) else {
            self = .record(line)
            return
        }
        guard let place = try? JSONDecoder().decode(MarkText.self, from: Data(line)).mark, place.sequence >= 0,
            let chain = Hex.decode(place.chain.utf8)
        else { return nil }
        self = .mark(AuditLink.Mark(sequence: place.sequence, chain: chain))
    }

    static func text(_ mark: AuditLink.Mark) -> [UInt8] {
        Array("{\"mark\":{\"sequence\":\(mark.sequence),\"chain\":\"\(Hex.text(mark.chain))\"}}\n".utf8)
    }
}
