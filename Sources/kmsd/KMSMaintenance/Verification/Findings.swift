/// What a verification found: each finding is told at once, none is kept, so that memory does not grow with them.
final class Findings {
    private(set) var count = 0
    private let tell: (String) -> Void
    private let progress: (String) -> Void

    init(progress: @escaping (String) -> Void = { _ in }, tell: @escaping (String) -> Void) {
        self.progress = progress
        self.tell = tell
    }

    /// - Parameter finding: one line that begins with the name of the thing.
    func add(_ finding: String) {
        count += 1
        tell(finding)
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
