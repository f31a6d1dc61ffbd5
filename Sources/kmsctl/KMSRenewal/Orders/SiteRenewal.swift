// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains

/// How an adopted site gets its certificates. The chain is in a local file, because the server's credential only signs.
package struct SiteRenewal: Codable, Equatable {
    /// The settings of the ACME client that renewed the site before.
    package struct Inherited: Equatable {
        /// The `id` of an installed `ACMEAccount`.
        package var account: String?
        package var preferences: OrderPreferences = OrderPreferences()
        package var webroot: String?

        package init() {}
    }

    package let server: String
    package let email: String
    /// The port of the HTTP challenge; nil if `legoOptions` choose a challenge.
    package let httpPort: UInt16?
    package let legoOptions: [String]
    /// The variables with which the adoption reached the CA.
    package let variables: [String: String]
    package let stateDirectory: String
    /// False with `--no-timer`.
    package var usesTimer: Bool?
    package var inherited: Inherited? = nil

    package init(
        server: String, email: String, httpPort: UInt16?, legoOptions: [String], variables: [String: String],
        stateDirectory: String, usesTimer: Bool?
    ) {
        self.server = server
        self.email = email
        self.httpPort = httpPort
        self.legoOptions = legoOptions
        self.variables = variables
        self.stateDirectory = stateDirectory
        self.usesTimer = usesTimer
    }

    /// What is stored with the site's first chain.
    package var record: SiteRecord {
        var record = SiteRecord(.server)
        record.preferences.keepsKeyType = inherited?.preferences.keepsKeyType
        record.acmeServer = server
        return record
    }
}

extension SiteRenewal.Inherited: Codable {
    private enum CodingKeys: CodingKey { case account, webroot }

    package init(from decoder: any Decoder) throws {
        let members = try decoder.container(keyedBy: CodingKeys.self)
        account = try members.decodeIfPresent(String.self, forKey: .account)
        webroot = try members.decodeIfPresent(String.self, forKey: .webroot)
        preferences = try OrderPreferences(from: decoder)
    }

    package func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encodeIfPresent(account, forKey: .account)
        try members.encodeIfPresent(webroot, forKey: .webroot)
        try preferences.encode(to: encoder)
    }
}
