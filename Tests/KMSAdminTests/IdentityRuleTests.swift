// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSSupport
import Testing

/// All combinations of credentials and needs, beside a transcription of the branches of release f4f639f6.
struct IdentityRuleTests {
    private typealias Choice = (identity: Identity, fallsBack: Bool)

    private static var needs: [Need] {
        let session = UserSession(endpoint: "", caFile: nil, user: "", userID: "", acctID: "", accessToken: "")
        let withEffect: [Need] = Need.Effect.allCases.flatMap {
            [.keys($0), .sites($0, group: nil), .local($0, namesOnlyKey: false), .local($0, namesOnlyKey: true)]
        }
        return withEffect + [
            .administration, .fleet(group: nil), .servers, .login, .session(session), .apiKey(Secret("")), .diagnosis,
            .module,
        ]
    }

    private static func facts(for need: Need) -> [IdentityFacts] {
        var all = [IdentityFacts()]
        func vary<Value>(_ field: WritableKeyPath<IdentityFacts, Value>, _ values: [Value]) {
            all = all.flatMap { facts in
                values.map { value in
                    var copy = facts
                    copy[keyPath: field] = value
                    return copy
                }
            }
        }
        for flag in [\IdentityFacts.hasKeyFile, \.namesSlot, \.hasKeyVariable, \.hasLogin] {
            vary(flag, [false, true])
        }
        vary(\.address, IdentityFacts.Address.allCases)
        vary(\.slot, IdentityFacts.Slot.allCases)
        vary(\.token, IdentityFacts.Token.allCases)
        switch need {
        case .keys, .local: vary(\.renewer, [.none, .ofSite])
        case .sites: vary(\.renewer, [.none, .ofOtherGroup, .ofSlot])
        default: break
        }
        // Only kmsd and DSM have logins and FORTANIX_API_KEY.
        return all.filter { [.none, .fortanix].contains($0.slot) || !($0.hasLogin || $0.hasKeyVariable) }
    }

    private func forAll(_ check: (Need, IdentityFacts, Choice) throws -> Void) rethrows {
        for need in Self.needs {
            for facts in Self.facts(for: need) {
                let fallsBack = IdentityRule.fallsBackToRenewer(for: need, facts)
                try check(need, facts, (IdentityRule.identity(for: need, facts), fallsBack))
            }
        }
    }

    // MARK: The release

    /// `TargetResolver`. The flags are its purposes.
    private func resolved(_ facts: IdentityFacts, managesFleet: Bool = false, isModule: Bool = false) -> Identity {
        let hasRole = [.webServerRole, .otherRole].contains(facts.slot)
        let hasToken = managesFleet && hasRole && facts.token != .none
        if !facts.namesSlot, facts.address == .configuration, hasToken, !facts.hasKeyFile { return .token }
        if facts.hasKeyFile { return .givenKey }
        if facts.hasKeyVariable { return .keyVariable }
        if facts.hasLogin, !isModule { return .login }
        guard facts.slot != .none, facts.namesSlot || isModule || facts.slot != .fortanix else { return .nobody }
        return facts.slot == .administrator ? .token : .slot
    }

    private func released(_ need: Need, _ facts: IdentityFacts) -> Choice {
        // `CertificateSubject.connect`
        if facts.renewer == .ofSite, !facts.hasKeyFile { return (.renewer, false) }
        switch need {
        case .login: return (.nobody, false)
        case .session: return (facts.hasLogin ? .login : .nobody, false)
        case .apiKey: return (.givenKey, false)
        case .administration, .keys: return (resolved(facts), false)
        case .fleet, .servers: return (resolved(facts, managesFleet: true), false)
        case .diagnosis, .module: return (resolved(facts, isModule: true), false)
        case .local(let effect, let namesOnlyKey):
            let isUser = (namesOnlyKey || effect != .read) && resolved(facts) == .login
            return (isUser ? .login : resolved(facts, isModule: true), false)
        case .sites:
            // `FleetAccess.substitutes`
            let isExplicit = facts.address == .option || facts.namesSlot || facts.hasKeyFile
            return (resolved(facts, managesFleet: true), !isExplicit && facts.renewer != .none)
        }
    }

    // MARK: Tests

    @Test func theChoicesAreThoseOfTheReleaseApartFromThreeChanges() throws {
        var changes: Set<String> = []
        try forAll { need, facts, new in
            let old = released(need, facts)
            guard new != old else { return }
            let replacesRole = old.identity == .slot && facts.slot == .webServerRole && !facts.namesSlot
            switch (need, new.identity) {
            case (.keys(.change), .tokenInSlot), (.local(.change, _), .tokenInSlot):
                try #require(replacesRole && facts.token == .forNodeOfSlot && facts.address == .configuration)
                changes.insert("token")
            case (.sites(.change, _), .renewer):
                try #require(replacesRole && facts.renewer == .ofSlot && facts.address != .option)
                changes.insert("renewer")
            case (.sites, .keyVariable):
                try #require(old == (.keyVariable, true) && !new.fallsBack)
                changes.insert("rejected API key")
            default:
                Issue.record("\(need), \(facts): \(new) instead of \(old)")
            }
        }
        #expect(changes.count == 3)
    }

    @Test func aStopGainsNoIdentity() throws {
        try forAll { need, facts, new in
            switch need {
            case .keys(.stop), .sites(.stop, _), .local(.stop, _):
                let old = released(need, facts)
                try #require(new.identity == old.identity && (old.fallsBack || !new.fallsBack))
            default: break
            }
        }
    }

    @Test func noCredentialLeavesItsKMS() throws {
        try forAll { need, facts, new in
            if new.identity == .login { try #require(facts.hasLogin) }
            if [.slot, .token, .tokenInSlot].contains(new.identity) { try #require(facts.slot != .none) }
            if case .module = need { try #require(![.login, .tokenInSlot].contains(new.identity)) }
        }
    }
}
