// SPDX-License-Identifier: Apache-2.0

/// As whom a command acts.
package enum Identity {
    /// The app of --api-key-file, or of a typed API key.
    case givenKey
    /// The app of FORTANIX_API_KEY.
    case keyVariable
    /// The user of `kmsctl login`.
    case login
    /// The administrator's token, with the cluster and the group that the variables name.
    case token
    /// The administrator's token, with the mount and the namespace of the slot.
    case tokenInSlot
    /// The slot's own credential.
    case slot
    /// A renewer of this machine.
    case renewer
    case nobody
}

/// Picks the identity of every command. It is a pure function, and the first matching line wins.
package enum IdentityRule {
    package static func identity(for need: Need, _ facts: IdentityFacts) -> Identity {
        switch need {
        case .login: return .nobody
        case .session: return facts.hasLogin ? .login : .nobody
        case .apiKey: return .givenKey
        default: break
        }
        if facts.hasKeyFile { return .givenKey }
        if facts.renewer == .ofSite { return .renewer }
        if facts.hasKeyVariable { return .keyVariable }
        if facts.hasLogin, acceptsLogin(need) { return .login }
        if facts.slot == .administrator || prefersToken(need, facts) { return .token }
        if let substitute = substituteForWebServer(need, facts) { return substitute }
        return acceptsSlot(need, facts) ? .slot : .nobody
    }

    /// Whether a renewer takes over if that identity is missing or rejected. An API key that was given is meant.
    package static func fallsBackToRenewer(for need: Need, _ facts: IdentityFacts) -> Bool {
        guard case .sites = need, facts.renewer != .none, !facts.namesSlot, facts.address != .option else {
            return false
        }
        return ![.givenKey, .keyVariable, .renewer].contains(identity(for: need, facts))
    }

    private static func acceptsLogin(_ need: Need) -> Bool {
        switch need {
        case .diagnosis, .module: false
        // The site's own credential shows what NGINX gets.
        case .local(let effect, let namesOnlyKey): effect != .read || namesOnlyKey
        default: true
        }
    }

    /// No role of a machine manages servers, sites or renewers.
    private static func prefersToken(_ need: Need, _ facts: IdentityFacts) -> Bool {
        guard need.managesFleet, facts.token != .none, !facts.namesSlot, facts.address == .configuration else {
            return false
        }
        return facts.slot == .webServerRole || facts.slot == .otherRole
    }

    /// A web server's role can change nothing. A command that stops a key gains no credential.
    private static func substituteForWebServer(_ need: Need, _ facts: IdentityFacts) -> Identity? {
        guard facts.slot == .webServerRole, !facts.namesSlot else { return nil }
        switch need {
        case .keys(.change), .local(.change, _):
            return facts.token == .forNodeOfSlot && facts.address == .configuration ? .tokenInSlot : nil
        case .sites(.change, _):
            return facts.renewer == .ofSlot && facts.address != .option ? .renewer : nil
        default:
            return nil
        }
    }

    /// With Fortanix's API, an administrator's command never silently acts as the web server's app.
    private static func acceptsSlot(_ need: Need, _ facts: IdentityFacts) -> Bool {
        guard facts.slot == .fortanix else { return facts.slot != .none }
        switch need {
        case .diagnosis, .module, .local: return true
        default: return facts.namesSlot
        }
    }
}
