/// Prometheus' text format, version 0.0.4.
package struct Exposition {
    package typealias Labels = KeyValuePairs<String, String>

    package enum Kind: String {
        case counter, gauge, histogram
    }

    package private(set) var text = ""

    package init() {}

    /// One family of one sample.
    package mutating func add(
        _ name: String, _ kind: Kind, _ help: String, _ value: some Numeric, _ labels: Labels = [:]
    ) {
        begin(name, kind, help)
        sample(name, labels, "\(value)")
    }

    /// One family; `samples` in the order in which they shall stand there.
    package mutating func add(
        _ name: String, _ kind: Kind, _ help: String, samples: [(labels: Labels, value: some BinaryInteger)]
    ) {
        begin(name, kind, help)
        for entry in samples { sample(name, entry.labels, "\(entry.value)") }
    }

    /// - Parameters:
    ///   - counts: of the values up to each bound, and then of all.
    package mutating func add(histogram name: String, _ help: String, bounds: [Double], counts: [UInt64], sum: Double) {
        begin(name, .histogram, help)
        for (bound, count) in zip(bounds.map(number) + ["+Inf"], counts) {
            sample(name + "_bucket", ["le": bound], "\(count)")
        }
        sample(name + "_sum", [:], number(sum))
        sample(name + "_count", [:], "\(counts.last ?? 0)")
    }

    /// What precedes the value in a sample's line.
    package static func series(_ name: String, _ labels: Labels) -> String {
        guard !labels.isEmpty else { return name }
        let escapes: [Unicode.Scalar: String] = ["\\": "\\\\", "\"": "\\\"", "\n": "\\n"]
        let pairs = labels.map { "\($0)=\"\($1.unicodeScalars.map { escapes[$0] ?? String($0) }.joined())\"" }
        return "\(name){\(pairs.joined(separator: ","))}"
    }

    private mutating func begin(_ name: String, _ kind: Kind, _ help: String) {
        text += "# HELP \(name) \(help)\n# TYPE \(name) \(kind.rawValue)\n"
    }

    private mutating func sample(_ name: String, _ labels: Labels, _ value: String) {
        text += "\(Self.series(name, labels)) \(value)\n"
    }

    private func number(_ value: Double) -> String {
        value == value.rounded() && abs(value) < 1e15 ? "\(Int(value))" : "\(value)"
    }
}
