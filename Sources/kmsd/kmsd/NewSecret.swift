import KMSStore
import KMSSupport

/// A password or passphrase that a command sets.
enum NewSecret {
    static func file(_ path: String, what: String) throws -> Secret {
        let text = try SecretFile.line(path, what: what)
        if text.hasWrapping {
            Output.complain(
                "the \(what) in \(path) has white space or quotation marks around it; they are treated as part of it")
        }
        return text.secret
    }

    /// A user's password: from the file, else from the variable; nil: neither is there.
    static func password(file: String?, variable: String) throws -> Secret? {
        // Taken out of the environment also when the file counts.
        let value = SecretVariable.take(variable)
        return try file.map { try NewSecret.file($0, what: "password") } ?? value
    }
}
