internal import KMSStore

/// What a verification found. Each finding is told immediately.
final class Findings {
    private(set) var count = 0
    private(set) var first: String?
    /// Those that cost no key and no permission.
    private(set) var ofLog: [String] = []
    private(set) var rows: [Salvage.Row] = []
    /// Also counts the accepted ones, which are not told.
    private(set) var logDamage: Int = 0
    var accepted: Set<String> = []
    private let tell: (String) -> Void
    private let progress: (String) -> Void

    init(progress: @escaping (String) -> Void = { _ in }, tell: @escaping (String) -> Void) {
        self.progress = progress
        self.tell = tell
    }

    /// - Parameter finding: one line that begins with the name of the thing.
    func add(_ finding: String, row: Salvage.Row? = nil) {
        count += 1
        first = first ?? finding
        if let row { rows.append(row) }
        tell(finding)
    }

    func addOfLog(_ finding: String) {
        logDamage += 1
        guard !accepted.contains(finding) else { return }
        ofLog.append(finding)
        add(finding)
    }

    static func records(_ numbers: ClosedRange<Int64>) -> String {
        numbers.lowerBound == numbers.upperBound
            ? "audit record \(numbers.lowerBound)" : "audit records \(numbers.lowerBound) to \(numbers.upperBound)"
    }

    /// What the operator should know and is no fault.
    func note(_ line: String) { tell(line) }

    /// - Parameter done: what has been verified until now.
    func reached(_ done: String) { progress("verified " + done) }
}
