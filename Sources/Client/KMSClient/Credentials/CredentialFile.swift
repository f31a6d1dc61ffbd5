// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSSupport

/// The content of a credential file. Every backend reads such files through this type.
struct CredentialContent: Sendable {
    var secret: Secret
    let mode: UInt32

    var isWorldReadable: Bool { FileExposure.isWorldReadable(mode: mode) }

    /// - Parameter failure: the words before the path in an error.
    init(path: String, limit: Int = 1 << 20, failure: String = "cannot read") throws(CredentialError) {
        do throws(GivenFile.Failure) {
            var file = try GivenFile(path: path, limit: limit)
            (secret, mode) = (file.takeContent(), file.mode)
        } catch {
            throw CredentialError(
                "\(failure) \(Redaction.path(path)): \(error.reason)", isPermission: error.isPermission)
        }
    }
}

/// A credential that may be replaced while the program runs. Each login reads it again. A worker that lacks the
/// permission uses what its parent read last.
final class CredentialFile<Value: Sendable>: Sendable {
    private let read: @Sendable () throws(CredentialError) -> Value
    private let last: Locked<Value>

    /// Set for a token that the platform replaces.
    let path: String?

    init(initial: Value, path: String? = nil, _ read: @escaping @Sendable () throws(CredentialError) -> Value) {
        (self.read, self.path, last) = (read, path, Locked(initial))
    }

    convenience init(tokenPath: String? = nil, _ read: @escaping @Sendable () throws(CredentialError) -> Value)
        throws(CredentialError)
    {
        self.init(initial: try read(), path: tokenPath, read)
    }

    /// - Parameter parse: gets the content, and whether every user can read it. Its error follows the path.
    convenience init(
        path: String, _ parse: @escaping @Sendable (Secret, Bool) throws(CredentialError) -> Value
    ) throws(CredentialError) {
        let parsed = Locked<(content: Secret, value: Value)?>(nil)
        try self.init { () throws(CredentialError) in
            let file = try CredentialContent(path: path)
            let content = file.secret
            if let known = parsed.withLock({ $0 }), known.content == content { return known.value }
            do throws(CredentialError) {
                let value = try parse(content, file.isWorldReadable)
                // The old value may own a connection, which must not be closed under the lock.
                _ = parsed.withLock { exchange(&$0, with: (content, value)) }
                return value
            } catch {
                throw CredentialError("\(path) \(error.description)", isPermission: error.isPermission)
            }
        }
    }

    var value: Value { last.withLock { $0 } }

    /// Returns the error if the previous value stays in use.
    @discardableResult
    func reload() -> CredentialError? {
        do throws(CredentialError) {
            let new = try read()
            _ = last.withLock { exchange(&$0, with: new) }
            return nil
        } catch {
            return error
        }
    }

    /// Logs in with the latest value. A refusal also says why there is no newer one.
    func use<Result>(_ body: (Value) throws(BackendError) -> Result) throws(BackendError) -> Result {
        let failure = reload()
        do throws(BackendError) {
            return try body(value)
        } catch var error {
            if let failure, error.kind == .unauthenticated {
                error.message += "; it may be outdated: \(failure.description)"
            }
            throw error
        }
    }
}

extension CredentialError {
    static var worldReadable: CredentialError {
        CredentialError(
            "can be read by every user of this machine; chmod 600 it (Kubernetes: defaultMode: 0440)",
            isPermission: true)
    }
}

extension ConfigurationEntry {
    /// Attributes an error to this setting.
    func credential<Value>(_ body: () throws(CredentialError) -> Value) throws(ConfigurationError) -> Value {
        do throws(CredentialError) {
            return try body()
        } catch {
            throw self.error(error.description, error.isPermission ? .permission : .invalid)
        }
    }
}
