// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Testing

/// Expects an error whose message contains `cause`, or success if `cause` is nil.
func expect<Value>(
    refusal cause: String?, sourceLocation: SourceLocation = #_sourceLocation, _ body: () throws -> Value
) {
    do {
        _ = try body()
        if let cause { Issue.record("It succeeded instead of failing with: \(cause)", sourceLocation: sourceLocation) }
    } catch {
        let message = CommandFailure(error).message
        guard cause.map(message.contains) != true else { return }
        Issue.record("It failed with: \(message). Expected: \(cause ?? "success")", sourceLocation: sourceLocation)
    }
}
