import CommandSupport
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

extension KeyReader {
    /// Returns nil if there is no such object.
    func existing(_ name: String?) throws -> Sobject? {
        do {
            return try name.map(key)
        } catch let failure as CommandFailure where failure.code == .notFound {
            return nil
        }
    }
}
