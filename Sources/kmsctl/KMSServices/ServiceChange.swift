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

/// `kmsctl service add` and `remove`. The caller holds sync's lock.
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

    private let machine: Machine
    private let options: ConnectionOptions
    private var services: [Service] { machine.installations.compactMap(\.service) }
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
        var service = try kept(old, for: request) ?? plan(request, name: name, site, old: old)
        if let other = siblings.first(where: {
            $0.stem != site.stem && ($0.user, $0.unit) != (service.user, service.unit)
        }) {
            throw CommandFailure(
                .input, "\(other.program) serves \(other.host) with another user or unit",
                remedy: "Use the same options, or another name for a second instance.")
        }
        let address = service.probe.address
        if let owner = services.first(where: {
            $0.program != service.program && $0.probe.address == address
        }) {
            throw CommandFailure(
                .input, "\(address.text) is the address of the service \(owner.program)",
                remedy: "Specify the program's own --address.")
        }
        if old == nil, siblings.contains(where: { !$0.isPending }) { service.outdatedRun = nil }
        if usesTimer { try SyncTimer.checkAvailable(with: machine.option) }
        let transaction = FileTransaction()
        do {
            try access.settings?.install(in: transaction)
            try service.save(in: transaction)
            if old == nil { transaction.onFailure { [service] in try delete([service]) } }
            if usesTimer { try SyncTimer.enable() }
            service = try deploy(service)
        } catch {
            try transaction.revert()
            throw error
        }
        for link in old?.links ?? [] where !service.links.contains(link) { unlink(link) }
        return Addition(
            steps: ServiceSteps(service, chain: site.chain), isNew: old == nil,
            note: try access.retireFile())
    }

    /// A repeat without options keeps those of the first time. With only its address, it also forgets the other listeners.
    private func kept(_ old: Service?, for request: ServiceRequest) -> Service? {
        var bare = ServiceRequest(program: request.program)
        guard request != bare else { return old }
        bare.address = old?.probe.address.text
        var service = request == bare ? old : nil
        service?.listeners = nil
        return service
    }

    private func plan(_ request: ServiceRequest, name: String, _ site: Followed, old: Service?) throws -> Service {
        let isCovered = [AlternativeName(text: name)].notCovered(by: site.chain.names).isEmpty
        let host = isCovered ? name : site.chain.siteNames.first ?? name
        var service = try ServicePlanner(instance: machine.instance, searchRoot: machine.searchRoot).plan(
            request, host: host, chain: site.chain)
        (service.stem, service.key, service.slot) = (site.stem, site.key, site.slot)
        if let old { (service.isPending, service.outdatedRun) = (old.isPending, old.outdatedRun) }
        return service
    }

    private func site(named name: String, chainFile: String?, for program: String, _ access: ServerAccess) throws
        -> Followed
    {
        let local = ((try? leaders.certificates(named: name)) ?? []).filter(\.isManaged)
        var found = try local.map { site in
            Followed(
                stem: site.isAdopted ? String(site.keyFile.fileName.dropLast(".pem".count)) : site.name,
                key: site.key ?? site.name, slot: site.slot ?? access.slot.label,
                chain: try CertificateChain(file: site.certificateFile))
        }
        if found.isEmpty {
            let kms = try access.signing.get()
            let stored =
                chainFile == nil && kms.storesChains
                ? try GroupContents(kms).sites(named: name).map { ($0.key, $0.chain) }
                : [(name, try ChainStore(file: chainFile).current(name, kms))]
            found = stored.map { key, chain in
                let stem = String(key.map { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") ? $0 : "-" })
                return Followed(stem: stem, key: key, slot: access.slot.label, chain: chain)
            }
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
    private func deploy(_ service: Service) throws -> Service {
        machine.settings = try MachineSettings(options)
        machine.reread()
        let outcome = try SiteSync(machine, options: .deployment).run(
            machine.installations.filter { $0.name == service.name }
        ).first
        if let failure = outcome?.failure, outcome?.status.observation.installed == nil || !service.isPending {
            throw failure
        }
        return outcome?.site.service ?? service
    }

    // MARK: Removing

    /// - Parameter name: nil for all of the program's sites.
    package func remove(program given: String, site name: String?, isForced: Bool) throws -> [String] {
        let program = ServiceRequest(program: given).program
        let own = machine.installations.filter { $0.server.label == program }
        let lost = name == nil && ServiceProgram.isValid(name: program) ? lostFiles(of: program) : []
        let chosen = try own.named(name.map { [$0] } ?? [], what: "site of \(program)")
        guard !chosen.isEmpty || !lost.isEmpty else {
            throw machine.unreadable.first { $0.name.label == program }?.cause
                ?? CommandFailure(.notFound, "there is no service \"\(given)\"", remedy: "See `kmsctl service list`.")
        }
        let services = chosen.compactMap(\.service)
        let paths = lost.flatMap { [$0, $0.replacingSuffix(with: "key")] } + services.map(\.file)
        let search = Programs.users(of: services, and: paths, below: machine.searchRoot, instance: machine.instance)
        let users = paths.flatMap(search.users).unique
        guard users.isEmpty || isForced else {
            throw CommandFailure(
                .refused, "\(FileUsers.clause(users)) the service's files; nothing was changed",
                remedy:
                    "Give \(program) another key and certificate, and restart it. If it does not use them, add --force."
            )
        }
        let titles = Set(chosen.map(\.title))
        machine.withdraw { $0.service == program && (name == nil || titles.contains($0.name)) }
        machine.state.forget(files: lost)
        try delete(services, lost: lost)
        if !machine.isInGroup {
            if machine.isDefault, SyncTimer.isEnabled() { try SyncTimer.disable() }
            Output.note("this machine no longer reports. As the administrator, run `kmsctl server remove` for it")
        }
        return services.map(\.host) + lost.map { String($0.fileName.dropLast(".pem".count)) }
    }

    /// The certificate files of the program's services whose records are missing or damaged.
    private func lostFiles(of program: String) -> [String] {
        let root = ModuleSettings.serviceFolder(below: machine.searchRoot)
        return Programs.recordFiles(in: "\(root)/\(program)", synced: machine.state.files)?
            .filter { (try? Service.read($0, below: root).get()) == nil }.map { $0.replacingSuffix(with: "pem") } ?? []
    }

    /// The state goes first, because it would take a missing record for a loss.
    private func delete(_ services: [Service], lost: [String] = []) throws {
        machine.state.forget(files: services.map(\.file))
        try machine.state.save()
        try ServiceFiles.deleteRemains(of: lost)
        for service in services { try ServiceFiles(service: service).delete() }
        machine.reread()
        try machine.forgetSites(besides: machine.isInGroup ? machine.installations.filter(\.usesKMS) : [])
    }
}
