import CommandSupport
import FoundationEssentials
import Glibc
import KMSClient
import KMSSupport

/// What `kmsctl login` leaves for the commands after it: a bearer token, and where it is good.
package struct UserSession: Codable {
    package var endpoint: String
    /// Absolute path of the certificate authority that the login trusted.
    package var caFile: String?
    package var user: String
    package var userID: String?
    package var acctID: String
    package var accessToken: String

    package init(endpoint: String, caFile: String?, user: String, userID: String?, acctID: String, accessToken: String)
    {
        (self.endpoint, self.caFile, self.user) = (endpoint, caFile, user)
        (self.userID, self.acctID, self.accessToken) = (userID, acctID, accessToken)
    }

    package enum CodingKeys: String, CodingKey {
        case endpoint
        case caFile = "ca_file"
        case user
        case userID = "user_id"
        case acctID = "acct_id"
        case accessToken = "access_token"
    }

    /// `KMSCTL_SESSION`, else `~/.config/kmsctl/session.json`.
    package static func path() throws(CommandFailure) -> String {
        if let path = Environment.value("KMSCTL_SESSION") {
            guard Redaction.isMisplacedSecret(path) else { return path }
            throw CommandFailure(.input, "KMSCTL_SESSION: cannot use \(Redaction.hiddenPath)")
        }
        guard let home = Environment.value("HOME") else {
            throw CommandFailure(
                .input, "cannot save the session, because HOME is not set", remedy: "Set KMSCTL_SESSION to a file.")
        }
        return home + "/.config/kmsctl/session.json"
    }

    /// nil when nobody has logged in.
    package static func load() throws(CommandFailure) -> UserSession? {
        guard let path = try? path(), PrivateFile.exists(path) else { return nil }
        var bytes: [UInt8]
        do {
            bytes = try GivenFile(path: path).bytes
        } catch {
            throw CommandFailure(
                .input, "cannot read the session file \(path): \(error.reason)",
                remedy: "Check the path (KMSCTL_SESSION) and its permissions.")
        }
        defer { bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
        warnAboutMode(path)
        guard let session = try? JSONDecoder().decode(UserSession.self, from: Data(bytes)) else {
            throw CommandFailure(
                .input, "\(path) is not a kmsctl session file",
                remedy: "Run `kmsctl login`, or remove it: `kmsctl logout`."
            )
        }
        return session
    }

    /// A service may have no home, or one that it cannot enter.
    static var isAccessible: Bool {
        guard let path = try? path() else { return false }
        return access(path, F_OK) == 0 || errno != EACCES
    }

    /// Whoever reads the token is the user until it ends.
    private static func warnAboutMode(_ path: String) {
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & (S_IRGRP | S_IROTH) != 0 else { return }
        Output.noteOnce(
            "\(path) can be read by other users, and holds your session token; chmod 600 it, then log out and in again")
    }

    package func save() throws {
        let path = try Self.path()
        try PrivateFile.makeFolder(of: path)
        try PrivateFile.write(Array(try JSONEncoder().encode(self)), to: path)
    }

    /// - Returns: whether there was a file, and it is gone.
    @discardableResult
    package static func remove() throws -> Bool { try PrivateFile.remove(try path()) }

    var authorization: Secret { Secret("Bearer " + accessToken) }
}
