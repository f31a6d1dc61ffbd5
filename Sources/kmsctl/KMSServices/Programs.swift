// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSFleet
import KMSServing
import KMSSupport

/// How kmsctl reaches the programs of this machine.
package struct ProgramAccess {
    package var control: (_ reloadCommand: String) -> any ServerControl = { command in
        ShellControl(testCommand: "true", environment: { .basic }, reloadCommand: { command }, workers: { [] })
    }
    /// The settings and credentials that a service's program needs, by their paths.
    package var settings: (Service) throws -> [String: Secret] = { try ServiceFiles(service: $0).contents() }
    package var sockets: () -> [Listener] = Listener.all

    package init() {}
}

/// The services of one machine, and what its programs share.
package final class Programs {
    package let access: ProgramAccess
    /// The adopted site with this name. A service has its key and store, because those can change.
    let leader: (_ name: String) -> InstalledSite?
    private let root: String
    private let instance: String?
    private let searchRoot: String
    /// The files that the last sync has kept current.
    private let synced: [String]
    let downloads: ChainDownloads = ChainDownloads()
    private var all: [Service] = []
    /// The configuration files that name the services' certificates or keys.
    package private(set) lazy var users: FileUsers = Self.users(of: all, below: searchRoot, instance: instance)

    package init(of machine: Machine, _ access: ProgramAccess, leader: @escaping (String) -> InstalledSite?) {
        self.access = access
        self.leader = leader
        instance = machine.instance
        searchRoot = machine.searchRoot
        let root = ModuleSettings.serviceFolder(below: machine.searchRoot)
        self.root = root
        synced = machine.state.files.filter { $0.hasPrefix(root + "/") }
    }

    /// - Parameter instance: see `Machine`. An NGINX with its own prefix has its neighbors there.
    package static func users(of services: [Service], and others: [String] = [], below root: String, instance: String?)
        -> FileUsers
    {
        let links = services.flatMap(\.links)
        return FileUsers(
            of: services.map(\.file) + links + others, below: root,
            own: instance.map { (Path.parent(of: $0), { [:] }) }, ignoring: links)
    }

    /// One server for each program, and one failed entry for each record that cannot be read.
    package func entries() -> [Machine.Entry] {
        guard let folders = Self.names(in: root) else {
            let failure = CommandFailure(.input, "cannot read \(root)", remedy: "Run this command as root.")
            return [.failure(UnreadableServer(ServerName(program: "services"), .checkFailed, failure))]
        }
        let programs = (folders + synced.map { Path.parent(of: $0).fileName }).filter {
            ServiceProgram.isValid(name: $0)
        }
        return programs.unique.sorted().flatMap { program -> [Machine.Entry] in
            let (services, failures) = read(program)
            all += services
            let failed = failures.map {
                Machine.Entry.failure(UnreadableServer(ServerName(program: program), .checkFailed, $0))
            }
            return services.isEmpty ? failed : [.success(ProgramServer(program, services, among: self))] + failed
        }
    }

    package func read(_ program: String) -> (services: [Service], failures: [CommandFailure]) {
        let folder = "\(root)/\(program)"
        guard let files = Self.recordFiles(in: folder, synced: synced) else {
            return (
                [],
                [CommandFailure(.input, "cannot read the folder \(folder)", remedy: "Move other files out of \(root).")]
            )
        }

        var result: (services: [Service], failures: [CommandFailure]) = ([], [])
        for file in files {
            switch Service.read(file, below: root) {
            case .success(let service): if service.nginxConfiguration == instance { result.services.append(service) }
            case .failure(let failure): result.failures.append(failure)
            }
        }
        return result
    }

    /// The records that a program's folder should have; nil if it cannot be read.
    ///
    /// - Parameter synced: the last sync's files. Like any certificate without its record, these must not be forgotten.
    static func recordFiles(in folder: String, synced: [String]) -> [String]? {
        guard let names = names(in: folder) else { return nil }
        let files = names.map { "\(folder)/\($0)" } + synced.filter { Path.parent(of: $0) == folder }
        return files.filter { $0.hasSuffix(".pem") || $0.hasSuffix(".json") }.map { $0.replacingSuffix(with: "json") }
            .unique.sorted()
    }

    private static func names(in folder: String) -> [String]? {
        PrivateFile.exists(folder) ? try? GivenFile.names(inFolder: folder) : []
    }
}

extension String {
    /// The same path with another file extension.
    func replacingSuffix(with suffix: String) -> String { self[..<(lastIndex(of: ".") ?? endIndex)] + "." + suffix }
}
