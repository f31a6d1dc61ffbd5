// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSSupport

/// What a command asks of the KMS. `IdentityRule` picks the credential from it.
package enum Need {
    package enum Effect: CaseIterable {
        /// This includes signatures.
        case read
        case change
        /// The command deletes, revokes or disables.
        case stop
    }

    /// The command needs the API of Fortanix DSM and kmsd.
    case administration
    /// The command works on keys, with every backend.
    case keys(Effect)
    /// The command works on the sites that the KMS stores. It may name their group.
    case sites(Effect, group: String?)
    /// The command works on a site of this machine's NGINX.
    case local(Effect, namesOnlyKey: Bool)
    /// The command manages a renewer, or looks at a whole group.
    case fleet(group: String?)
    /// The command manages web servers, in whichever group.
    case servers
    /// The user logs in, and needs no credential yet.
    case login
    /// The command acts as this user, whatever else is set.
    case session(UserSession)
    /// The command acts as the app of an API key that the user has typed.
    case apiKey(Secret)
    /// The command tests what the module does, so it ignores the login.
    case diagnosis
    /// The command works with every backend, and uses the module's credential instead of a login.
    case module

    /// Whether the command needs Fortanix's API.
    var isFortanixOnly: Bool {
        switch self {
        case .administration, .login, .session, .apiKey: true
        case .keys, .sites, .local, .fleet, .servers, .diagnosis, .module: false
        }
    }

    var isDiagnosis: Bool { if case .diagnosis = self { true } else { false } }
    var isModule: Bool { if case .module = self { true } else { false } }
    var actsAsModule: Bool { isDiagnosis || isModule }

    /// The variables describe the KMS of the first slot, so --slot turns them off.
    func variable(_ name: String, ofSlot named: Int?) -> String? {
        named == nil || (named == 0 && isDiagnosis) ? Environment.value(name) : nil
    }

    var managesFleet: Bool {
        switch self {
        case .sites, .fleet, .servers: true
        default: false
        }
    }

    /// Whether the command can use the cluster that BAO_ADDR or VAULT_ADDR names.
    var acceptsAdministrator: Bool {
        switch self {
        case .keys, .local: true
        default: managesFleet
        }
    }

    var group: String? {
        switch self {
        case .sites(_, let group), .fleet(let group): group
        default: nil
        }
    }
}
