internal import KMSBackend
internal import KMSSupport

/// A place that gives out credentials for some time, and then new ones.
protocol AWSTemporaryCredentials: AnyObject, Sendable {
    /// For messages.
    var origin: String { get }

    /// The access key that requests for new credentials depend on; nil: there is none.
    var fixedKey: AWSAccessKey? { get }

    /// The token that requests for new credentials depend on; nil if there is none.
    var tokenFile: CredentialFile<Secret>? { get }

    /// New credentials.
    func fetch(deadline: Deadline) throws(BackendError) -> AWSAccessKey
}

extension CredentialFile<Secret> {
    /// A file with the token for such a place.
    ///
    /// - Parameter origin: the line or variable that names the file.
    static func awsToken(at path: String, _ origin: String) throws(ConfigurationError) -> CredentialFile {
        do throws(CredentialError) {
            return try CredentialFile(tokenPath: path) { () throws(CredentialError) in
                let content = try CredentialContent(path: path, failure: "cannot use")
                return try CredentialSource.word(content.secret, origin: "cannot use \(path):")
            }
        } catch {
            throw ConfigurationError("\(origin): \(error)", .unreadable)
        }
    }
}
