// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains

/// How an adopted site gets its certificates. The chain is in a local file, because the server's credential only signs.
package struct SiteRenewal: Codable, Equatable {
    /// The settings of the ACME client that renewed the site before.
    struct Inherited: Equatable {
        /// The `id` of an installed `ACMEAccount`.
        var account: String?
        var preferences: OrderPreferences = OrderPreferences()
        var webroot: String?
    }

    let server: String
    let email: String
    /// The port of the HTTP challenge; nil if `legoOptions` choose a challenge.
    let httpPort: UInt16?
    let legoOptions: [String]
    /// The variables with which the adoption reached the CA.
    let variables: [String: String]
    let stateDirectory: String
    /// False with `--no-timer`.
    var usesTimer: Bool?
    var inherited: Inherited? = nil

    /// What is stored with the site's first chain.
    var record: SiteRecord {
        var record = SiteRecord(.server)
        record.acmeServer = server
        return record
    }
}

extension SiteRenewal.Inherited: Codable {
    private enum CodingKeys: CodingKey { case account, webroot }

    init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: CodingKeys.self)
        account = try members.decodeIfPresent(String.self, forKey: .account)
        webroot = try members.decodeIfPresent(String.self, forKey: .webroot)
        preferences = try OrderPreferences(from: decoder)
    }

    func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encodeIfPresent(account, forKey: .account)
        try members.encodeIfPresent(webroot, forKey: .webroot)
        try preferences.encode(to: encoder)
    }
}
