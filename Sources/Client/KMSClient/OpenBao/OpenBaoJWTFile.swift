// SPDX-License-Identifier: Apache-2.0
internal import Glibc
internal import KMSBackend
internal import KMSSupport

/// A file with a JWT that its issuer replaces regularly, so each login reads it again.
///
/// Unlike other credential files it may be world-readable, because Kubernetes mounts a pod's token that way.
package struct OpenBaoJWTFile: Sendable {
    static var kubernetesPath: String { "/var/run/secrets/kubernetes.io/serviceaccount/token" }

    package let path: String
    /// Its value is nil until the first successful read.
    let file: CredentialFile<CredentialContent?>

    init(path: String) {
        self.path = path
        file = CredentialFile(initial: nil) { () throws(CredentialError) in try Self.read(path) }
    }

    private static func read(_ path: String) throws(CredentialError) -> CredentialContent {
        var content: CredentialContent
        do throws(CredentialError) {
            content = try CredentialContent(path: path, limit: 1 << 16, failure: "cannot read JWT file")
        } catch var error {
            error.description += error.isPermission ? "; make it readable by user ID \(geteuid())" : "; check jwt_file"
            throw error
        }
        guard let jwt = try? SecretText.word(content.secret), JWT.isJWT(jwt) else {
            throw CredentialError(
                "\(path) does not contain a JWT; it must contain only the token, HEADER.PAYLOAD.SIGNATURE")
        }
        content.secret = jwt
        return content
    }

    /// The JWT in the file. If the file is unreadable now: the last JWT that it had, and the error.
    func current() throws(BackendError) -> (jwt: Secret, readFailure: CredentialError?) {
        let failure = file.reload()
        guard let jwt = file.value?.secret else {
            throw BackendError(
                .unauthenticated, "login: \(failure?.description ?? "")",
                remedy: "Set jwt_file, or mount the service account's token in the pod.")
        }
        if let failure { Log.warning("\(failure.description). The login uses the cached JWT until it expires") }
        return (jwt, failure)
    }

    var report: LoginReport {
        var report = LoginReport("the JWT in \(path)")
        if geteuid() == 0, let mode = file.value?.mode, mode & 0o044 == 0 {
            report.warning = (
                "only its owner can read \(path), so workers that run as another user cannot log in once the JWT has expired",
                "Let the workers' group read the file and its directory (in Kubernetes: fsGroup)."
            )
        }
        return report
    }
}
