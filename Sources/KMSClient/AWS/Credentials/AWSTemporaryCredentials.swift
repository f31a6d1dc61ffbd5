internal import KMSBackend
internal import KMSSupport

/// A place that gives out credentials for some time, and then new ones.
protocol AWSTemporaryCredentials: AnyObject, Sendable {
    /// For messages.
    var origin: String { get }

    /// The access key that requests for new credentials depend on; nil: there is none.
    var fixedKey: AWSAccessKey? { get }

    /// New credentials.
    func fetch(deadline: Deadline) throws(BackendError) -> AWSAccessKey
}

/// What proves to such a place who asks: given once, or in a file that is replaced from time to time.
struct AWSProof: Sendable {
    let value: Secret
    /// NGINX's workers may not be able to read it; then the first value goes on.
    var file: String?

    init(_ value: Secret) { self.value = value }

    /// - Parameter variable: where the path comes from, for messages.
    init(file path: String, _ variable: String) throws(ConfigurationError) {
        do {
            var file = try GivenFile(path: path)
            value = try SecretText.word(Secret(copying: &file.bytes))
            self.file = path
        } catch {
            let reason = (error as? GivenFile.Failure)?.reason ?? (error as? SecretTextError)?.reason ?? "is unreadable"
            throw ConfigurationError("\(variable): cannot use \(Redaction.path(path)): \(reason)", .unreadable)
        }
    }

    var current: Secret {
        guard let file, var content = try? GivenFile(path: file) else { return value }
        return (try? SecretText.word(Secret(copying: &content.bytes))) ?? value
    }
}
