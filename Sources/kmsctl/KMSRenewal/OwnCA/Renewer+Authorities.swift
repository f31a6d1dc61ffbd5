// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSHealth
import KMSSupport
import OpenSSLCrypto

/// The renewer's sites that get their certificates from a CA in the KMS.
extension Renewer {
    package func grantFile(ofKey key: String) throws -> GrantFile {
        // A site keeps its chain file when it moves to a key with another name.
        let name = try chainFolder?.file(ofKey: key).fileName ?? key
        let digest = try RenewalState.digest([name]).prefix(12)
        return GrantFile(path: "\(folder.grants)/\(HostName.keyName(for: name))-\(digest).json")
    }

    /// The CA as the renewer's own credential reaches it.
    package func authority(_ name: String) throws -> Authority {
        if let known = authorities[name] { return known }
        do {
            let found = try AuthorityStore(session.get(), state: Path.parent(of: folder.path), options).get(name)
            authorities[name] = found
            return found
        } catch var failure as CommandFailure where failure.code == .notFound || failure.cause == .denied {
            failure.message = "the renewer cannot use the CA \"\(name)\": \(failure.message)"
            failure.remedy =
                "If `kmsctl ca list` shows it, run `kmsctl renewer setup --group \(settings.group.shellWord)` as the administrator. Otherwise restore its key, or give the sites another --issuer."
            throw failure
        }
    }

    func issuer(ofKey key: String, _ chain: CertificateChain, _ recorded: SiteRecord.Issuer) throws -> OwnIssuer {
        let file = try grantFile(ofKey: key)
        guard let grant = try file.read() else {
            throw CommandFailure(
                .refused, "no administrator has told this renewer to certify \(Output.firstFew(chain.siteNames))",
                remedy: grantAdvice(forKey: key, chain, recorded))
        }
        return OwnIssuer(key: key, grant: grant, file: file, renewer: self)
    }

    private func grantAdvice(forKey key: String, _ chain: CertificateChain, _ recorded: SiteRecord.Issuer) -> String {
        var likely = Grant(of: chain, from: recorded.name, endingAt: try? authority(recorded.name).validity.upperBound)
        likely.names = chain.siteNames
        likely.isForClient = recorded.isForClient
        return "If that site and its key are yours, run `\(likely.command(forKey: key))`."
    }

    /// The CAs of those of these sites that an administrator has granted.
    func authorityNames(ofKeys keys: [String]) -> [String] {
        keys.compactMap { try? grantFile(ofKey: $0).read()?.authority }.unique.sorted()
    }

    /// Lets a new credential sign with the sites' CAs. A new machine takes each site's grant from its certificate.
    ///
    /// - Parameter store: the administrator's view.
    func inheritAuthorities(from store: AuthorityStore, by entry: any RenewerEntry, isNewMachine: Bool) throws {
        var known: [String: Authority?] = [:]
        for site in try GroupContents(session.get()).sites where site.groupID == settings.groupID {
            guard let recorded = site.record?.issuer else { continue }
            let file = try grantFile(ofKey: site.key)
            let grant = try file.read()
            guard grant != nil || isNewMachine else { continue }
            let name = grant?.authority ?? recorded.name
            if known[name] == nil {
                known[name] = .some(try store.find(name))
                if case let authority?? = known[name] { try entry.permit(authority) }
            }
            guard grant == nil else { continue }
            // An expired certificate can be that of a site which an administrator has removed.
            guard case let authority?? = known[name], site.chain.validity.contains(rules.now),
                try site.chain.leaf.isIssued(by: authority.certificate, in: rules.context)
            else {
                let advice = grantAdvice(forKey: site.key, site.chain, recorded)
                Output.note("warning: \(site.title) has no valid certificate. \(advice)")
                continue
            }
            try file.write(Grant(of: site.chain, from: name, endingAt: authority.validity.upperBound))
            Output.note("the CA \(name) goes on certifying \(site.chain.names.text)")
        }
    }
}

extension Grant {
    /// - Parameter end: the CA's, which can have shortened the certificate.
    fileprivate init(of chain: CertificateChain, from authority: String, endingAt end: Int64?) {
        let length = chain.expiry - chain.validity.lowerBound
        var lifetime = length - min(300, length / 11)
        if chain.isPlaceholder { lifetime = Self.defaultLifetime }
        if chain.expiry == end { lifetime = max(lifetime, Self.defaultLifetime) }
        self.init(
            authority: authority, names: chain.names.map(\.text), isForClient: chain.isOnlyForClients,
            lifetime: min(max(lifetime, Self.lifetimes.lowerBound), Self.lifetimes.upperBound),
            publicKeys: [chain.publicKeyDigest])
        let subject = NameAttribute.all(of: chain.leaf.subject)?.first
        if isForClient, let subject, subject != .commonName(names.first ?? "") { commonName = subject.value }
    }
}

extension MachineFacts {
    /// - Parameter isThorough: whether each CA's key also signs.
    mutating func probeAuthorities(ofKeys keys: [String], _ renewer: Renewer, isThorough: Bool) {
        for name in renewer.authorityNames(ofKeys: keys) {
            do {
                let authority = try renewer.authority(name)
                let validity = authority.firstToEnd
                let expiry = FleetRules.expiry(
                    ofAuthority: name, from: validity.lowerBound, to: validity.upperBound, at: renewer.rules.now)
                if let expiry { authorities.append(expiry) }
                if isThorough { try authority.testSignature() }
            } catch {
                renewalObstacles.append(("the CA \(name)", CommandFailure(error)))
            }
        }
    }
}
