// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSHealth
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// `kmsctl service add`, `remove`, `pause` and `resume`. The caller holds sync's lock.
package struct ServiceChange {
    /// The certificate that a service follows.
    private struct Followed {
        let stem: String
        let key: String
        let slot: String
        let chain: CertificateChain
    }

    package struct Addition {
        package let steps: ServiceSteps
        package let isNew: Bool
        /// What has become of the server file.
        package let note: String?
    }

    let machine: Machine
    let options: ConnectionOptions
    var root: String { ModuleSettings.serviceFolder(below: machine.searchRoot) }
    var services: [Service] { machine.installations.compactMap(\.service) }
    /// The sites of the servers that programs follow.
    private var leaders: [InstalledSite] { machine.servers.filter { !$0.followsOthers }.flatMap(\.installations) }
    /// Whether the machine belongs to its group even without a service.
    private var hasLeader: Bool {
        machine.connection != nil || leaders.contains(where: \.isManaged)
            || machine.unreadable.contains { $0.hasSites && $0.name.label == nil }
    }

    package init(_ machine: Machine, _ options: ConnectionOptions) {
        self.machine = machine
        self.options = options
    }

    // MARK: Adding

    /// - Parameter file: connects a machine without an adopted NGINX.
    package func add(_ request: ServiceRequest, site name: String, file: ServerFile?, usesTimer: Bool) throws
        -> Addition
    {
        guard file == nil || !hasLeader else {
            throw CommandFailure(
                .input, "this machine has NGINX, whose adoption connects it to the KMS",
                remedy: "Run `kmsctl nginx adopt` with the server file, and omit --server-file here.")
        }
        let access = try file.map { try ServerAccess($0, after: nil, options) } ?? ServerAccess(options)
        let site = try site(named: name, chainFile: request.chainFile, for: request.program, access)
        let siblings = services.filter { $0.program == request.program }
        let old = siblings.first { $0.stem == site.stem }
        var service = try kept(old, for: request, site) ?? plan(request, name: name, site, old: old)
        try check(service, against: siblings)
        if old == nil { try checkUnit(of: service) }
        if old == nil, siblings.contains(where: { !$0.isPending && !$0.isClient }) { service.outdatedRun = nil }
        if usesTimer { try SyncTimer.checkAvailable(with: machine.option) }
        let transaction = FileTransaction()
        do {
            try access.settings?.install(in: transaction)
            try installCredentials(request, of: service, isNew: old == nil, in: transaction)
            try service.save(in: transaction)
            if old == nil {
                transaction.onFailure { [service] in _ = try delete([service], of: service.program, isForced: true) }
            }
            if usesTimer { try SyncTimer.enable() }
            service = try deploy(service, isNew: old == nil)
        } catch {
            try transaction.revert()
            throw error
        }
        for link in old?.links ?? [] where !service.links.contains(link) && Path.link(at: link) == service.file {
            unlink(link)
        }
        return Addition(
            steps: ServiceSteps(service, chain: site.chain), isNew: old == nil,
            note: try access.retireFile())
    }

    /// A process has one set of variables, and so one credential.
    private func checkUnit(of service: Service) throws {
        guard let unit = service.unit else { return }
        let owner = services.first { other in
            guard other.program != service.program, let own = other.unit else { return false }
            return own == unit || (service.isClient && own.hasSuffix("@") && unit.hasPrefix(own))
        }
        guard let owner else { return }
        throw CommandFailure(
            .refused, "the unit \(unit) has the credential of the service \(owner.program)",
            remedy:
                "Add the site to that: `kmsctl service add \(owner.program) --site \(service.key.shellWord)\(service.option)`."
        )
    }

    private func check(_ service: Service, against siblings: [Service]) throws {
        for other in siblings where other.stem != service.stem {
            guard (other.user, other.unit) == (service.user, service.unit) else {
                throw CommandFailure(
                    .input, "\(other.program) serves \(other.host) with another user or unit",
                    remedy: "Use the same options, or another name for a second instance.")
            }
            // A site with an RSA and an EC certificate has two services.
            guard let address = service.probe?.address, service.known?.selectsByName == false,
                other.host != service.host,
                other.addresses.contains(address.text)
            else { continue }
            throw CommandFailure(
                .refused, "\(other.program) serves \(other.host) at \(address.text), and can have only one site there",
                remedy: "Use one certificate with all names, or specify another --address.")
        }
        guard let address = service.probe?.address,
            let owner = services.first(where: { $0.program != service.program && $0.probe?.address == address })
        else {
            return
        }
        throw CommandFailure(
            .input, "\(address.text) is the address of the service \(owner.program)",
            remedy: "Specify the program's own --address.")
    }

    /// Unless it names the program anew, a repeat keeps the earlier options.
    ///
    /// With an address that is watched already, it forgets the listeners that have gone. With another, it adds that.
    private func kept(_ old: Service?, for request: ServiceRequest, _ site: Followed) throws -> Service? {
        var rest = request
        rest.address = nil
        rest.startTLS = nil
        rest.exceptedAddresses = []
        rest.credentialFiles = []
        guard var service = old, rest == ServiceRequest(program: request.program) else { return nil }
        guard let own = service.probe?.address.text else { return request.address == nil ? service : nil }
        let excepted = try request.exceptedAddresses.map { try ServicePlanner.localAddress($0).text }
        guard !excepted.contains(own) else {
            throw CommandFailure(
                .input, "\(own) is the service's own address",
                remedy: "Specify another --address first.")
        }
        service.excepted = ((service.excepted ?? []) + excepted).unique
        service.searched = nil
        var listeners = service.listeners.filter { !excepted.contains($0.probe.address.text) }
        if request.address != nil || request.startTLS != nil {
            let probe = try planner.probe(of: request, for: service, chain: site.chain)
            let isWatched = service.addresses.contains(probe.address.text)
            let first = listeners.first { $0.probe == probe } ?? ServiceListener(probe)
            listeners = [first] + listeners.filter { $0.probe != probe && !isWatched }
            service.probe = probe
            service.excepted?.removeAll { $0 == probe.address.text }
        }
        service.watched = listeners
        return service
    }

    private var planner: ServicePlanner { ServicePlanner(instance: machine.instance, searchRoot: machine.searchRoot) }

    private func plan(_ request: ServiceRequest, name: String, _ site: Followed, old: Service?) throws -> Service {
        let isCovered = [AlternativeName(text: name)].notCovered(by: site.chain.names).isEmpty
        let host = isCovered ? name : site.chain.siteNames.first ?? name
        var request = request
        if site.chain.isOnlyForClients, let sibling = services.first(where: { $0.program == request.program }) {
            request.user = request.user ?? sibling.user
            request.unit = request.unit ?? sibling.unit
            request.reloadCommand = request.reloadCommand ?? sibling.reloadCommand
        }
        var service = try planner.plan(request, host: host, chain: site.chain)
        (service.stem, service.key, service.slot) = (site.stem, site.key, site.slot)
        guard let old else { return service }
        service.isPending = old.isPending
        service.outdatedRun = old.outdatedRun
        service.wasNamed = old.wasNamed
        service.formerKeyFiles = ((old.formerKeyFiles ?? []) + (service.formerKeyFiles ?? [])).unique
        service.watched = service.listeners.map { new in old.listeners.first { $0.probe == new.probe } ?? new }
        return service
    }

    private func site(named name: String, chainFile: String?, for program: String, _ access: ServerAccess) throws
        -> Followed
    {
        // A wildcard certificate has the names of a program's virtual hosts too.
        let wildcard = name.firstIndex(of: ".").map { "*" + name[$0...] } ?? name
        let local = ((try? leaders.certificates(named: name)) ?? (try? leaders.certificates(named: wildcard)) ?? [])
            .filter(\.isManaged)
        var found = try local.map { site in
            Followed(
                stem: site.isAdopted ? String(site.keyFile.fileName.dropLast(".pem".count)) : site.name,
                key: site.key ?? site.name, slot: site.slot ?? access.slot.label,
                chain: try CertificateChain(file: site.certificateFile))
        }
        if found.isEmpty {
            let kms = try access.signing.get()
            var stored: [(String, CertificateChain)] = []
            if chainFile == nil, kms.storesChains {
                let contents = try GroupContents(kms)
                let exact = contents.sites(named: name)
                stored = (exact.isEmpty ? contents.sites(named: wildcard) : exact).map { ($0.key, $0.chain) }
            } else {
                stored = [(name, try ChainStore(file: chainFile).current(name, kms))]
            }
            found = stored.map { key, chain in
                let stem = String(key.map { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") ? $0 : "-" })
                return Followed(stem: stem, key: key, slot: access.slot.label, chain: chain)
            }
        }
        // A client can have the name of a server.
        let isListener = ServiceProgram.named(program) != nil
        if isListener, found.contains(where: { !$0.chain.isOnlyForClients }) {
            found.removeAll(where: \.chain.isOnlyForClients)
        }
        // Of a site's RSA and EC certificates, a repeat means the one that the program has.
        let served = found.filter { site in services.contains { $0.program == program && $0.stem == site.stem } }
        if served.count == 1 { found = served }
        guard let site = found.first else {
            throw CommandFailure(
                .notFound, "this machine sees no site \"\(name)\"",
                remedy:
                    "See `kmsctl site list`. Adopt NGINX's site first, or run `kmsctl site add` as the administrator.")
        }
        guard found.count == 1 else { throw CommandFailure.ambiguity(of: name, among: found.map(\.key)) }
        guard !site.chain.isPlaceholder else {
            throw CommandFailure(
                .data, "\(name) has no certificate yet",
                remedy: "Repeat `kmsctl site add`, which says what it waits for.")
        }
        return site
    }

    /// Returns the service as the sync has left it.
    private func deploy(_ service: Service, isNew: Bool) throws -> Service {
        machine.settings = try MachineSettings(options)
        machine.reread()
        let sync = SiteSync(machine, options: .deployment)
        let outcome = try sync.run(machine.installations.filter { $0.name == service.name }).first
        // A repeat must print the lines, also for a listener that fails.
        if let failure = outcome?.failure {
            guard outcome?.status.observation.installed != nil, !(isNew && sync.failure != nil), !service.isClient
            else { throw failure }
            if !service.isPending { Output.note("warning: " + failure.sentence) }
        }
        return try Service.read(service.recordFile, below: root).get()
    }

}
