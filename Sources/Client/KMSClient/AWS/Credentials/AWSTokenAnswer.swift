// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
package import KMSSupport

/// A response of the Security Token Service. AWS documents only XML for it.
package enum AWSTokenAnswer: Equatable {
    /// - Parameter end: in seconds since 1970.
    case credentials(id: String, secret: Secret, token: Secret?, end: Int64)
    case error(code: String, message: String)

    /// - Returns: nil if the body has neither an error nor complete credentials.
    package init?(_ body: [UInt8]) {
        guard let xml = XMLLeaves(body) else { return nil }
        if let code = xml[["ErrorResponse", "Error", "Code"]] {
            self = .error(code: code.text, message: xml[["ErrorResponse", "Error", "Message"]]?.text ?? "")
            return
        }
        for action in ["AssumeRole", "AssumeRoleWithWebIdentity"] {
            func field(_ name: String) -> Secret? {
                xml[[action + "Response", action + "Result", "Credentials", name]].flatMap { $0.isEmpty ? nil : $0 }
            }
            guard let id = field("AccessKeyId")?.text, AWSAccessKey.isID(id), let secret = field("SecretAccessKey"),
                let end = field("Expiration").flatMap({ AWSAccessKey.expiry($0.text) })
            else { continue }
            self = .credentials(id: id, secret: secret, token: field("SessionToken"), end: end)
            return
        }
        return nil
    }
}
