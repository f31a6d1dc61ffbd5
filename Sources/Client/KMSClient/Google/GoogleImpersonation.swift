// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import KMSSupport

/// Exchanges another identity's token for that of a service account.
struct GoogleImpersonation: TokenSource {
    let source: any TokenSource
    let endpoint: TokenEndpoint
    var delegates: [String] = []
    /// The role that the source needs.
    let role: String

    static var scope: String { "https://www.googleapis.com/auth/cloudkms" }
    static var sourceScope: String { "https://www.googleapis.com/auth/iam" }

    var origin: String { source.origin + ", impersonating a service account" }
    var tokenFile: String? { source.tokenFile }

    func reload() { source.reload() }

    func token(deadline: Deadline) throws(BackendError) -> AccessToken {
        let own = try source.token(deadline: deadline)
        var body = JSONText()
        body.add("scope", [Self.scope])
        body.add("lifetime", "3600s")
        if !delegates.isEmpty { body.add("delegates", delegates) }
        do throws(BackendError) {
            return try endpoint.post(json: body, bearer: own.value, deadline: deadline)
        } catch var error {
            error.remedy = error.remedy ?? "Grant the identity roles/iam.\(role) on the service account."
            throw error
        }
    }
}
