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
    /// By reload command.
    private var controls: [String: any ServerControl] = [:]

    init(_ program: String, _ services: [Service], among programs: Programs) {
        name = ServerName(program: program)
        self.programs = programs
        folder = services.first?.folder ?? ""
        set(services)
    }

    package var directory: String { Path.parent(of: folder) }
    package var formerKeysFile: String { folder + "/former-keys" }
    /// It exists from before a new credential is written until the program has reloaded.
    var owedReloadFile: String { folder + "/reload-owed" }
    package var unit: String? { services.first?.unit }
    package var checkCommand: String { "kmsctl service list" }
    package var followsOthers: Bool { true }

    package var connectCommand: String? {
        guard ModuleSettings.isInstalled, let service = services.first else { return nil }
        return service.command + " --server-file NAME.kms"
    }

    package func refresh() throws { set(programs.read(name.text).services) }

    private func set(_ services: [Service]) {
        self.services = services
        installations = services.map { service in
            let leader = programs.leader(service.stem)
            var site = Site(
                hosts: [service.host], slot: service.slot, key: leader?.key ?? service.key,
                store: leader?.store ?? ChainStore(file: service.chainFile))
            site.store?.downloads = programs.downloads
            if let leader { site.needsStoredChain = leader.needsStoredChain || leader.isRenewedBySync }
            var installed = InstalledSite(
                service.name, of: site, at: name, origin: .added, certificateFile: service.file, keyFile: service.file)
            installed.isFollower = leader != nil
            installed.record = service
            return installed
        }
    }

    func control(of service: Service?) -> any ServerControl {
        let command = service?.reloadCommand ?? "false"
        let control = controls[command] ?? programs.access.control(command)
        controls[command] = control
        return control
    }

    package func target(of site: InstalledSite) -> any DeploymentTarget {
        ProgramTarget(control: control(of: site.service), probe: site.service?.probe)
    }

    package func listeners(of site: InstalledSite, with chain: CertificateChain) -> [SiteListener] {
        guard let service = site.service else { return [] }
        // The site can drop a name.
        let others = (service.listeners ?? []).filter {
            $0.serverName == service.probe.serverName || $0.isNamed(in: chain)
        }
        return ([service.probe] + others.filter(\.address.isLocal)).unique.map {
            SiteListener($0, isExclusive: $0.serverName == service.probe.serverName)
        }
    }

    // MARK: Its processes

    /// The processes that listen at the service's address.
    func processIDs(of service: Service, among sockets: [Listener]) -> Set<pid_t> {
        let onPort = sockets.filter { $0.port == service.probe.address.port }
        let exact = onPort.filter { "\($0.host):\($0.port)" == service.probe.address.text }
        return Set((exact.isEmpty ? onPort : exact).flatMap(\.processIDs))
    }

    /// What identifies the present run: its unit's invocation, or else its processes with their start times.
    func currentRun(of service: Service) -> String? {
        if let run = service.currentRun { return run }
        let ids = processIDs(of: service, among: programs.access.sockets())
        return ids.isEmpty
            ? nil : ids.sorted().map { "\($0)@\(ProcessStatus.startTicks(of: String($0)) ?? 0)" }.joined(separator: " ")
    }

    /// Whether the program has started before its variables or settings were written.
    func needsRestart(_ service: Service) -> Bool {
        guard let outdated = service.outdatedRun, let current = currentRun(of: service) else { return false }
        return current == outdated
            || !Set(current.split(separator: " ")).isDisjoint(with: outdated.split(separator: " "))
    }
}

/// A program has no test, and shows a reload only in its handshakes.
private struct ProgramTarget: DeploymentTarget {
    private struct Check: ServedCheck {
        let chain: CertificateChain
        let file: String
        let target: ProgramTarget
        var configured: [Predecessor] { [] }
        var endangered: [Predecessor] { [] }

        func now() -> Served {
            target.probe.map { Served(chain, at: $0, target.control) } ?? .unknown("it has no address")
        }
        func after(_ reload: Reload) -> Served { result(by: reload) }
        func failure(_ finding: Served) -> CommandFailure? { failure(finding, of: file, log: nil) }
    }

    let control: any ServerControl
    let probe: TLSProbe?

    func check(_ chain: CertificateChain, in file: String) -> any ServedCheck {
        Check(chain: chain, file: file, target: self)
    }
}
