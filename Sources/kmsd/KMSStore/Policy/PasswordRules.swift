internal import KMSModel
package import KMSSupport
internal import OpenSSLCrypto

/// What the password of a user must be, whoever sets it.
package enum PasswordRules {
    /// In bytes.
    package static var lengths: ClosedRange<Int> { 8...1024 }

    /// For a password that a command of kmsd sets.
    package static func check(_ password: Secret) throws(StartError) {
        guard password.count >= lengths.lowerBound else {
            throw StartError(
                "the password is shorter than \(lengths.lowerBound) characters; choose a longer one", .usage)
        }
        guard password.count <= lengths.upperBound else {
            throw StartError("the password is longer than \(lengths.upperBound) bytes; choose a shorter one", .usage)
        }
        // Clients send UTF-8, so with anything else nobody could log in.
        guard password.withBytes({ String(validating: $0, as: UTF8.self) }) != nil else {
            throw StartError("the password is not UTF-8 text, so nobody could log in with it; set it in UTF-8", .usage)
        }
    }

    /// One that nobody has to think of: 24 characters.
    package static func make() throws -> Secret {
        Secret(Base64URL.text(try Random.bytes(18, in: try ProcessContext.get())))
    }
}
