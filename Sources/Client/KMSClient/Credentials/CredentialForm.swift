// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSSupport

/// What a credential is, by its form alone. Programs such as ssh-add give one PIN to every slot, so a backend must
/// recognize another KMS's credential before it sends a request.
enum CredentialForm: String {
    case apiKey = "an API key of kmsd or Fortanix DSM"
    case transitToken = "a token of OpenBao or Vault"
    case awsAccessKey = "an AWS access key"
    case googleToken = "a Google access token"
    case jwt = "a JWT"
    case nameAndSecret = "a name with a secret"
    /// An administrator can choose any text as a token.
    case unknown = "a word"

    init(of credential: Secret) {
        func begins(with prefixes: String...) -> Bool {
            credential.withBytes { bytes in prefixes.contains { bytes.starts(with: $0.utf8) } }
        }
        let colon = credential.withBytes { $0.firstIndex(of: UInt8(ascii: ":")) }
        self =
            if let colon {
                colon == 20 && begins(with: "AKIA", "ASIA") ? .awsAccessKey : .nameAndSecret
            } else if (try? FortanixCredential(credential)) != nil {
                .apiKey
            } else if begins(with: "ya29.") {
                .googleToken
            } else if begins(with: "s.", "b.", "hvs.", "hvb."), credential.count >= 26 {
                .transitToken
            } else if JWT.isJWT(credential) {
                .jwt
            } else {
                .unknown
            }
    }

    /// - Parameter need: what the slot takes, to complete "but the slot needs".
    func require(oneOf forms: CredentialForm..., need: String) throws(BackendError) {
        guard !forms.contains(self) else { return }
        throw BackendError(
            .unauthenticated,
            "login: the credential was not sent, because it is \(rawValue), but the slot needs \(need)")
    }
}
