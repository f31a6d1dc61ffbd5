// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSServing
import KMSSupport

/// A program other than NGINX as one of a machine's servers. It has one service for each of its sites.
package final class ProgramServer: Server {
    package let name: ServerName
    package private(set) var installations: [InstalledSite] = []
    package private(set) var services: [Service] = []
    let programs: Programs
    /// The folder in which its sites share the settings.
    package let folder: String
    var state: ProgramState
    /// What the present sync is doing.
    var run: Run = .init()
    /// By reload command.
    private(set) var controls: [String: any ProgramControl] = [:]
    private(set) lazy var search: ListenerSearch = ListenerSearch { [unowned self] probe, leaf in
        try services.first.map(control)?.certificates(at: probe, like: leaf) ?? []
    }

    private(set) lazy var namedFiles: NamedFiles? = services.first.map {
        NamedFiles(of: $0, among: programs.sockets, below: programs.searchRoot)
    }

    init(_ program: String, _ services: [Service], _ state: ProgramState, among programs: Programs) {
        name = ServerName(program: program)
        self.programs = programs
        self.state = state
        folder = "\(programs.root)/\(program)"
        set(services)
    }

    package var directory: String { programs.root }
    package var formerKeysFile: String { folder + "/former-keys" }
    /// A paused program need not start at a reboot.
    package var unit: String? { state.paused.isEmpty ? services.first { !$0.isClient }?.unit : nil }
    package var checkCommand: String { "kmsctl service list" }
    package var followsOthers: Bool { true }

    package var connectCommand: String? {
        guard ModuleSettings.isInstalled, let service = services.first else { return nil }
        return service.command + " --server-file NAME.kms"
    }

    package func refresh() throws {
        set(services.map { (try? Service.read($0.recordFile, below: programs.root).get()) ?? $0 })
    }

    func saveState() throws { try state.save(name.text, beside: programs.root) }

    private func set(_ services: [Service]) {
        // The first one stands for the program, and only a listener shows how that runs.
        self.services = services.filter { !$0.isClient } + services.filter(\.isClient)
        installations = self.services.map { service in
            let leader = programs.leader(service.stem)
            var site = Site(
                hosts: [service.host], slot: service.slot, key: leader?.key ?? service.key,
                store: leader?.store ?? ChainStore(file: service.chainFile))
            site.store?.downloads = programs.downloads
            if let leader { site.needsStoredChain = leader.needsStoredChain || leader.isSelfRenewed }
            var installed = InstalledSite(
                service.name, of: site, at: name, origin: .added, certificateFile: service.file, keyFile: service.file)
            installed.isFollower = leader != nil
            installed.isClient = service.isClient
            installed.record = service
            return installed
        }
    }

    func control(of service: Service) -> any ProgramControl {
        let control = controls[service.reloadCommand] ?? programs.access.control(service, programs.turns)
        controls[service.reloadCommand] = control
        return control
    }

    package func target(of site: InstalledSite) -> any DeploymentTarget {
        ProgramTarget(server: self, control: control(of: site.service ?? services[0]))
    }

    package func listeners(of site: InstalledSite, with chain: CertificateChain) -> [SiteListener] {
        guard let service = site.service else { return [] }
        return listeners(of: service, with: chain).map(\.probe)
            .filter { state.paused[$0.address.text] == nil && ($0 == service.probe || $0.serverName != nil) }
            .map { SiteListener($0, isExclusive: $0.serverName == service.probe?.serverName) }
    }

    /// The site can drop a name, and another service can take over an address, as for a second instance.
    func listeners(of service: Service, with chain: CertificateChain) -> [ServiceListener] {
        let taken = programs.all.filter { $0.program != service.program }.map(\.probe?.address.port)
        return service.listeners.filter { listener in
            let probe = listener.probe
            guard probe != service.probe else { return true }
            let hasName = [nil, service.probe?.serverName].contains(probe.serverName) || probe.isNamed(in: chain)
            let isTaken = probe.address.port != service.probe?.address.port && taken.contains(probe.address.port)
            return hasName && !isTaken && probe.address.isLocal
        }
    }

    // MARK: Its processes

    /// What identifies the present run: its unit's invocation, or else its processes with their start times.
    func currentRun(of service: Service) -> String? {
        if let run = service.currentRun { return run }
        guard let address = service.probe?.address else { return nil }
        let ids = Set(programs.access.sockets().at(address).flatMap(\.processIDs))
        guard !ids.isEmpty else { return nil }
        return ids.sorted().map { "\($0)@\(ProcessStatus.startTicks(of: String($0)) ?? 0)" }.joined(separator: " ")
    }

    /// Whether the program has started before its variables or settings were written.
    func needsRestart(_ service: Service) -> Bool {
        guard let outdated = service.outdatedRun, let current = currentRun(of: service) else { return false }
        return current == outdated
            || !Set(current.split(separator: " ")).isDisjoint(with: outdated.split(separator: " "))
    }
}
