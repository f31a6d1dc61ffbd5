import CommandSupport
import FoundationEssentials
import Glibc
import KMSClient
import KMSSupport

/// An API key: base64 of `<app uuid>:<secret>`, which is what HTTP's Basic scheme wants as it is. Anything else is
/// refused before it leaves this machine: a file named by mistake may hold any secret.
package enum APIKey {
    /// - Parameters:
    ///   - path: what the module takes as PIN `file:PATH`: a file with the key, or with `api_key = "…"`; also a
    ///     pipe, and `-` for standard input.
    ///   - slot: whose credential it is; another KMS than Fortanix's has credentials of another form.
    package static func file(_ path: String, for slot: Configuration.Slot = Configuration.Slot()) throws -> Secret {
        let key = try credential(inFile: path, for: slot.endpoints)
        return slot.hasFortanixAPI ? try checked(key, origin: path) : key
    }

    /// The credential of any kind of KMS, from a file that kmsctl has written.
    package static func credential(inFile path: String, for endpoints: [String] = []) throws -> Secret {
        // The module has absolute paths only, and takes two slashes at the beginning for a host.
        let absolute = "/" + Target.absolute(path).drop { $0 == "/" }
        do {
            return isRegularFile(path)
                ? try CredentialSource.resolve("file:" + absolute, for: endpoints, environment: Environment.value)
                : try CredentialSource.credential(
                    in: try SecretInput.content(path, what: "the API key"), of: path, for: endpoints,
                    environment: Environment.value)
        } catch let error as CredentialError {
            throw CommandFailure(
                .input, error.description,
                remedy: "Use the file written by `kmsctl app show-key NAME --output FILE`, or a TOML file with api_key."
            )
        }
    }

    static func isRegularFile(_ path: String) -> Bool {
        var status = stat()
        return path != "-" && stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
    }

    /// - Parameter text: the value of FORTANIX_API_KEY as the module understands it, `file:` and `env:` included.
    package static func variable(_ text: String, for endpoints: [String]) throws -> Secret {
        do {
            return try checked(
                try CredentialSource.resolve(text, for: endpoints, environment: Environment.value),
                origin: "FORTANIX_API_KEY")
        } catch let error as CredentialError {
            throw CommandFailure(.input, "FORTANIX_API_KEY: \(error.description)")
        }
    }

    /// The slot's own; nil: programs give it as the PIN. An app with a client certificate has an empty secret.
    package static func of(_ slot: Configuration.Slot) throws -> Secret? {
        if let key = slot.apiKey { return try checked(key, origin: "api_key of slot \"\(slot.label)\"") }
        return slot[FortanixSettings.self].appID.map { Secret(text(app: $0, secret: "")) }
    }

    /// As somebody types it: the key itself, `file:PATH` or `env:NAME`.
    package static func argument(_ typed: Secret, for endpoints: [String]) throws -> Secret {
        do {
            return try checked(
                try CredentialSource.resolve(typed, for: endpoints, environment: Environment.value),
                origin: "the supplied value")
        } catch let error as CredentialError {
            throw CommandFailure(.input, "the API key: \(error.description)")
        }
    }

    package static func text(app: String, secret: String) -> String {
        Data("\(app):\(secret)".utf8).base64EncodedString()
    }

    private static func checked(_ key: Secret, origin: String) throws -> Secret {
        if let mistake = CredentialSource.pathMistake(in: key) { throw CommandFailure(.input, "\(origin): \(mistake)") }
        do {
            return try FortanixCredential(key).key
        } catch {
            throw CommandFailure(
                .input, "\(origin) holds no API key: it must be the base64 text of <app uuid>:<secret>",
                remedy: "Get it with `kmsctl app show-key NAME --output FILE`.")
        }
    }
}
