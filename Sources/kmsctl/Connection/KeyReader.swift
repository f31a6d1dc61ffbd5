import FortanixAPI

/// A KMS of any kind, for commands that only look at a key.
protocol KeyReader {
    /// - Throws: `CommandFailure` with the code `notFound` when there is none of this name.
    func key(_ name: String) throws -> Sobject

    func view(_ key: Sobject) -> KeyView

    /// Ends the session that the command has begun.
    func close()
}

extension AdminClient: KeyReader {}

extension ConnectionOptions {
    func keyReader() throws -> any KeyReader { try target(for: .keys).connect(self) }
}
