// SPDX-License-Identifier: Apache-2.0

/// The body of a user's login. This is an extension of kmsd.
package struct SecondFactorProof: Codable, Sendable {
    /// A TOTP code or a recovery code.
    package var code: String?
    /// The `ticket` of a `TOTPEnrollment`. The code must then come from its secret.
    package var ticket: String?

    package init(code: String? = nil, ticket: String? = nil) { (self.code, self.ticket) = (code, ticket) }
}

/// The response of POST /sys/v1/totp/enroll.
package struct TOTPEnrollment: Codable, Sendable {
    /// The secret in Base32.
    package var secret: String
    /// The otpauth URI for authenticator apps.
    package var uri: String
    /// The rows of the URI's QR code, without a margin. "1" is a dark module.
    package var qr: [String]
    package var ticket: String

    package init(secret: String, uri: String, qr: [String], ticket: String) {
        (self.secret, self.uri, self.qr, self.ticket) = (secret, uri, qr, ticket)
    }
}
