// SPDX-License-Identifier: Apache-2.0

/// The usages that a new key gets beside those that its template names.
package enum DefaultUsages: Sendable {
    /// A secret key also gets the reverse of each, such as decryption for encryption.
    case reverse
    /// `exact_key_ops = true`.
    case none
    /// `exact_key_ops = false`: those of a key whose template names no usage.
    case all
}
