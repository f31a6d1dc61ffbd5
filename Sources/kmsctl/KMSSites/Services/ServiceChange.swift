// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSNginx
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

    private let nginx: LocalNginx
    private let options: ConnectionOptions
    private let inventory: Inventory

    package init(_ nginx: LocalNginx, _ options: ConnectionOptions) throws {
        self.nginx = nginx
        self.options = options
        inventory = try Inventory(nginx)
    }

    // MARK: Adding

    /// - Parameter file: connects a machine without NGINX.
    package func add(_ request: ServiceRequest, site name: String, file: ServerFile?, usesTimer: Bool) throws
        -> Addition
    {
        guard file == nil || nginx.isAbsent else {
            throw CommandFailure(
                .input, "this machine has NGINX, whose adoption connects it to the KMS",
                remedy: "Run `kmsctl nginx adopt` with the server file, and omit --server-file here.")
        }
        let access = try file.map { try ServerAccess($0, for: nginx, options) } ?? ServerAccess(options)
        let site = try site(named: name, chainFile: request.chainFile, access)
        let siblings = inventory.services.compactMap(\.service).filter { $0.program == request.program }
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
        if let owner = inventory.services.compactMap(\.service).first(where: {
            $0.program != service.program && $0.probe.address == address
        }) {
            throw CommandFailure(
                .input, "\(address.text) is the address of the service \(owner.program)",
                remedy: "Specify the program's own --address.")
        }
        if old == nil, siblings.contains(where: { !$0.isPending }) { service.outdatedRun = nil }
        if usesTimer { try SyncTimer.checkAvailable(for: nginx) }
        let transaction = Transaction(service.server)
        do {
            try access.settings?.install(in: transaction)
            try service.save(in: transaction)
            if old == nil { transaction.onFailure { [service] in try ServiceFiles(service: service).delete() } }
            if usesTimer { try SyncTimer.enable() }
            service = try deploy(service)
        } catch {
            try transaction.rollBack()
            throw error
        }
        for link in old?.links ?? [] where !service.links.contains(link) { unlink(link) }
        return Addition(
            steps: ServiceSteps(service, chain: site.chain), isNew: old == nil,
            note: try access.retireFile())
    }

    /// A repeat without options keeps those of the first time.
    private func kept(_ old: Service?, for request: ServiceRequest) -> Service? {
        request == ServiceRequest(program: request.program) ? old : nil
    }

    private func plan(_ request: ServiceRequest, name: String, _ site: Followed, old: Service?) throws -> Service {
        let isCovered = [AlternativeName(text: name)].notCovered(by: site.chain.names).isEmpty
        let host = isCovered ? name : site.chain.siteNames.first ?? name
        var service = try ServicePlanner(nginx).plan(request, host: host, chain: site.chain)
        (service.stem, service.key, service.slot) = (site.stem, site.key, site.slot)
        if let old { (service.isPending, service.outdatedRun) = (old.isPending, old.outdatedRun) }
        return service
    }

    private func site(named name: String, chainFile: String?, _ access: ServerAccess) throws -> Followed {
        let local = ((try? inventory.sites(named: name)) ?? []).filter(\.isManaged)
        var found = try local.map { site in
            Followed(
                stem: site.entry?.name ?? site.name, key: site.key ?? site.name, slot: site.slot ?? access.slot.label,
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
        guard let site = found.first else {
            throw CommandFailure(
                .notFound, "this machine sees no site \"\(name)\"",
                remedy:
                    "See `kmsctl site list`. Adopt NGINX's site first, or run `kmsctl site add` as the administrator.")
        }
        guard found.count == 1 else { throw NameLookup.ambiguity(of: name, among: found.map(\.key)) }
        guard !site.chain.isPlaceholder else {
            throw CommandFailure(
                .data, "\(name) has no certificate yet",
                remedy: "Repeat `kmsctl site add`, which says what it waits for.")
        }
        return site
    }

    /// Returns the service as the sync has left it.
    private func deploy(_ service: Service) throws -> Service {
        let observer = try Observer(SiteHost(nginx, options))
        let outcome = try SiteSync(observer, options: .deployment).run(
            observer.inventory.services.filter { $0.name == service.name }
        ).first
        if let failure = outcome?.failure, outcome?.status.observation.installed == nil || !service.isPending {
            throw failure
        }
        return outcome?.site.service ?? service
    }

    // MARK: Removing

    /// - Parameter name: nil for all of the program's sites.
    package func remove(program given: String, site name: String?, isForced: Bool) throws -> [Service] {
        let program = ServiceRequest(program: given).program
        let own = inventory.services.filter { $0.service?.program == program }
        let services = try own.named(name.map { [$0] } ?? [], what: "site of \(program)").compactMap(\.service)
        guard !services.isEmpty else {
            throw CommandFailure(.notFound, "there is no service \"\(given)\"", remedy: "See `kmsctl service list`.")
        }
        let search = services.users(nginx)
        let users = services.flatMap { search.users(of: $0.file) }.unique
        guard users.isEmpty || isForced else {
            throw CommandFailure(
                .refused, "\(FileUsers.clause(users)) the service's files; nothing was changed",
                remedy:
                    "Give \(program) another key and certificate, and restart it. If it does not use them, add --force."
            )
        }
        for service in services { try ServiceFiles(service: service).delete() }
        let titles = Set(own.filter { site in services.contains { $0.name == site.name } }.map(\.title))
        SentReports.withdraw(of: nginx, options) { titles.contains($0.name) }
        if nginx.isAbsent, services.count == inventory.services.count {
            var state = SyncState(nginx)
            try state.save([], nginx)
            if SyncTimer.isEnabled() { try SyncTimer.disable() }
            Output.note("this machine no longer reports. As the administrator, run `kmsctl server remove` for it")
        }
        return services
    }
}
