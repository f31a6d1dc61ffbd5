// SPDX-License-Identifier: Apache-2.0
import KMSStore
import Testing

extension TestKMS.Answer {
    /// Expects this status, and a body that contains `words`.
    @discardableResult
    func expect(_ status: Int, _ words: String? = nil, sourceLocation: SourceLocation = #_sourceLocation) -> Self {
        let hasWords = words.map { text.contains($0) } ?? true
        #expect(self.status == status && hasWords, "\(self.status) \(text)", sourceLocation: sourceLocation)
        return self
    }
}

/// Expects a command of kmsd to fail with this exit status, and a message that contains `words`.
func expectFailure(
    _ cause: StartError.Cause, _ words: String, sourceLocation: SourceLocation = #_sourceLocation,
    _ command: () throws -> Any
) {
    let error = #expect(throws: StartError.self, "\(words)", sourceLocation: sourceLocation) { _ = try command() }
    guard let error else { return }
    #expect(error.cause == cause && error.description.contains(words), "\(error)", sourceLocation: sourceLocation)
}
