// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSChains

/// What one account of the KMS has, as far as it concerns the table of who serves what.
package struct FleetInventory: Sendable {
    /// The facts of a stored chain.
    package struct Chain: Sendable {
        package let names: [String]
        package let serial: String
        package let validity: ClosedRange<Int64>
        package let isPlaceholder: Bool
        let keyType: String?
        package let renewal: SiteRecord.Renewal?
        package let adoptedBy: String?
        package let standing: ChainStanding
        package let storedAt: Int64
        package let compromisedAt: Int64?
        package let isRolledBack: Bool
        let isAuthority: Bool

        package init(_ chain: CertificateChain, storedAt: Int64) {
            names = chain.names.map(\.text)
            serial = chain.serial
            validity = chain.validity
            isPlaceholder = chain.isPlaceholder
            keyType = chain.keyKind?.name
            renewal = chain.notes.site?.renewal
            adoptedBy = chain.notes.site?.adoptedBy
            standing = chain.standing
            self.storedAt = storedAt
            compromisedAt = chain.notes.site?.compromise?.time
            isRolledBack = chain.notes.isRestored == true
            isAuthority = chain.isAuthority
        }
    }

    package enum StoredChain: Sendable {
        case missing
        case damaged
        case readable(Chain)
    }

    package struct Key: Sendable {
        package let name: String
        package let groupID: String
        package let stored: StoredChain

        package init(name: String, groupID: String, stored: StoredChain) {
            self.name = name
            self.groupID = groupID
            self.stored = stored
        }

        var chain: Chain? {
            guard case .readable(let chain) = stored else { return nil }
            return chain
        }
    }

    package struct App: Sendable {
        package let id: String
        package let name: String
        /// What it was set up as; nil for any other app.
        package let role: ServerReport.Role?
        /// The default group comes first.
        package let groups: [String]
        /// The groups whose keys it may manage.
        package let managedGroups: [String]
        package let createdAt: Int64

        package init(
            id: String, name: String, role: ServerReport.Role?, groups: [String], managedGroups: [String],
            createdAt: Int64
        ) {
            self.id = id
            self.name = name
            self.role = role
            self.groups = groups
            self.managedGroups = managedGroups
            self.createdAt = createdAt
        }
    }

    /// The names of the groups by their IDs.
    package var groups: [String: String] = [:]
    /// The private keys that have a stored chain, or that a report names.
    package var keys: [Key] = []
    /// The servers, the renewers, and the other apps that have reported.
    package var apps: [App] = []

    package init() {}
}
