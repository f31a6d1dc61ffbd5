// SPDX-License-Identifier: Apache-2.0

/// What a backend knows about a successful login. It contains no secret.
package struct LoginReport: Sendable {
    /// Completes "the KMS accepts …", such as "the token, which expires at …".
    package var credential: String
    /// A reason why the login may stop working, and its remedy.
    package var warning: (detail: String, remedy: String)?
    /// When the credential stops working, in seconds since 1970.
    package var expiry: Int64?
    /// For how many seconds the credential was issued.
    package var lifetime: Int64?

    package init(_ credential: String, warning: (detail: String, remedy: String)? = nil, expiry: Int64? = nil) {
        self.expiry = expiry
        self.credential = credential
        self.warning = warning
    }
}
