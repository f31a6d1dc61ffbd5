// SPDX-License-Identifier: Apache-2.0

/// What a site asks of its CA. A record stores these members beside its own.
package struct OrderPreferences: Codable, Equatable, Sendable {
    package var preferredChain: String?
    package var profile: String?
    /// A profile that is omitted if lego or the CA lacks it.
    package var preferredProfile: String?
    /// Whether the earlier ACME client was told a type of key, which an imported key's replacement then keeps.
    package var keepsKeyType: Bool?
    /// Whether that client was told to keep the key itself, as for a TLSA record.
    package var pinsKey: Bool?

    package init() {}

    /// The sentences for the plan of a takeover.
    package var details: [String] {
        [
            preferredChain.map { "Keep the preferred chain \"\($0)\"." },
            profile.map { "Keep the profile \"\($0)\"." },
            preferredProfile.map { "Keep the profile \"\($0)\", as long as lego and the CA have it." },
            keepsKeyType == true ? "Keep the type of its key." : nil,
        ].compactMap(\.self)
    }
}
