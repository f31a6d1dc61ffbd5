// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSNginx
import KMSRenewal
import KMSServing

/// Reads the name that a `key`, `cert`, `site` or `audit` command is given.
///
/// An object's name or ID comes first, and then a site's domain. Only a command that reads gains a further meaning.
package struct NameLookup {
    package enum FoundSite {
        /// A site of this machine.
        case local(InstalledSite, LocalNginx)
        /// A site in the KMS that this machine's NGINX does not have.
        case stored(StoredSite, FleetAccess)

        package var key: String {
            switch self {
            case .local(let site, _): site.key ?? ""
            case .stored(let site, _): site.key
            }
        }

        /// A name that selects only this certificate.
        package var selector: String {
            guard case .local(let site, _) = self else { return key }
            return site.name
        }
    }

    package enum Meaning {
        /// A key's name or ID, or a name that means nothing.
        case key(String)
        /// There is at least one: a domain can have an RSA and an EC certificate.
        case sites([FoundSite])
    }

    private let effect: Need.Effect
    private let options: ConnectionOptions
    private let nginxConf: String?
    private let state: String?

    package init(for effect: Need.Effect, _ options: ConnectionOptions, nginxConf: String? = nil, state: String? = nil)
    {
        self.effect = effect
        self.options = options
        self.nginxConf = nginxConf
        self.state = state
    }

    /// The certificates of the site with this name, on this machine or else in the KMS. There is at least one.
    package func sites(named name: String, onlyLocal: Bool = false) throws -> [FoundSite] {
        // A renewal machine needs no NGINX.
        do {
            guard nginxConf != nil || NginxProgram() != nil else {
                throw CommandFailure(.notFound, "there is no site \"\(name)\"", remedy: "This machine has no NGINX.")
            }
            let found = try FoundNginx(path: nginxConf)
            // The KMS has the chain of every site that NGINX neither renews nor fetches.
            if case .unreadable(_, _, let cause)? = found, let directory = found?.directory, effect != .stop,
                !onlyLocal,
                (try? SiteList(inDirectory: directory))?.sites.allSatisfy({ $0.renewal == nil && $0.chainURL == nil })
                    == true
            {
                return try storedSites(named: name, localFailure: cause)
            }
            let nginx = try found?.get() ?? LocalNginx(path: nil)
            return try Inventory(nginx).sites(named: name).map { .local($0, nginx) }
        } catch let failure as CommandFailure where failure.code == .notFound && !onlyLocal {
            return try storedSites(named: name, localFailure: failure)
        }
    }

    private func storedSites(named name: String, localFailure: CommandFailure) throws -> [FoundSite] {
        var failure = localFailure
        do {
            let fleet = try FleetAccess(for: effect, options, state: state, site: name)
            let sites = try fleet.sites(named: name)
            if !sites.isEmpty { return sites.map { .stored($0, fleet) } }
            failure.remedy = "\(localFailure.remedy ?? "") For those in the KMS, see `kmsctl site list`."
        } catch let cause as CommandFailure where cause.code != .unreachable {
            let facts = options.identityFacts(for: .sites(effect, group: nil))
            if cause.code == .unauthenticated, facts.hasKeyFile || facts.hasKeyVariable { throw cause }
            failure.remedy = "\(localFailure.remedy ?? "") The KMS was not searched. \(cause.sentence)"
        }
        throw failure
    }

    /// The certificates of the site with this domain; none if there is no such site.
    ///
    /// A failed search only warns, because the command can still take the domain as the name of an object.
    package func sites(withDomain name: String) -> [FoundSite] {
        guard name.contains(".") else { return [] }
        do {
            return try sites(named: name)
        } catch {
            let cause = CommandFailure(error)
            if cause.code != .notFound {
                Output.noteOnce("warning: the sites were not searched for \(name). \(cause.sentence)")
            }
            return []
        }
    }

    /// What a `cert` command means. A certificate stands for its key, and does not hide a site.
    package func certificateOwner(named name: String) throws -> Meaning {
        let mayBeChain = effect == .read && name.hasSuffix("-cert")
        guard name.contains(".") || mayBeChain else { return .key(name) }
        do {
            if let key = try options.withKeyManager(.read, { try keyName(name, $0) }) { return .key(key) }
        } catch let failure as CommandFailure where failure.code != .unreachable {
            // A site has its own credential.
        }
        let found = sites(withDomain: name)
        return found.isEmpty ? .key(name) : .sites(found)
    }

    private func keyName(_ name: String, _ kms: any KeyManager) throws -> String? {
        guard let object = try kms.existing(name) else { return nil }
        guard effect == .read, object.objType == .certificate else { return name }
        let key = String(name.dropLast("-cert".count))
        guard kms.certificateName(ofKey: key) == name, try kms.existing(key) != nil else { return nil }
        return key
    }

    /// Runs a command that reads one object. If that fails for a domain, it runs for the site's key.
    package func reading<Value>(_ name: String, _ body: (_ object: String, any KeyManager) throws -> Value) throws
        -> Value
    {
        do {
            return try options.withKeyManager(.read) { try body(name, $0) }
        } catch let failure as CommandFailure where failure.code != .unreachable {
            guard let site = try Self.only(sites(withDomain: name), named: name) else { throw failure }
            return try connect(to: site).closing { try body(site.key, $0) }
        }
    }

    private func connect(to found: FoundSite) throws -> any KeyManager {
        switch found {
        case .stored(_, let fleet): return try fleet.kms()
        case .local(let site, _):
            let renewer = site.store?.chainFile == nil ? try renewer(ofKey: found.key) : nil
            return try CommandAccess.connect(
                for: .local(.read, namesOnlyKey: false), site: site, renewer: renewer, options)
        }
    }

    /// The renewer on this machine that renews the key.
    package func renewer(ofKey key: String) throws -> Renewer? {
        let access = try CommandAccess(options, state: state)
        let renewer = try access.renewersOfChosenKMS().first {
            (try? $0.session.get().chain(ofKey: key))?.notes.site?.renewal == .renewer
        }
        if renewer == nil { access.damage.forEach { Output.noteOnce("warning: \($0.sentence)") } }
        return renewer
    }

    /// Runs a command that changes or stops keys, and takes no domain. Its error names a domain's key.
    package func changing<Value>(_ names: [String], _ command: () throws -> Value) throws -> Value {
        do {
            return try command()
        } catch var failure as CommandFailure where failure.code == .notFound {
            for name in names {
                let keys = sites(withDomain: name).map(\.key)
                guard !keys.isEmpty, !keys.contains(name) else { continue }
                failure.remedy =
                    "\(name) is a site, with the key \(Output.firstFew(keys)). For the site, see `kmsctl help site`."
            }
            throw failure
        }
    }

    /// Fails if the name is ambiguous.
    package static func only(_ found: [FoundSite], named name: String) throws -> FoundSite? {
        guard found.count > 1 else { return found.first }
        throw CommandFailure.ambiguity(of: name, among: found.map(\.selector))
    }

}
