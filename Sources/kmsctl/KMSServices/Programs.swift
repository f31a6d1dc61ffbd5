// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSFleet
import KMSServing
import KMSSupport

/// How kmsctl reaches the programs of this machine.
package struct ProgramAccess {
    package var control: (Service, Turns) -> any ProgramControl = { ShellProgramControl($0, $1) }
    package var settings: () throws -> SharedSettings = { try SharedSettings.load() }
    package var sockets: () -> [Listener] = Listener.all
    /// Whether each check searches all of a program's ports, also those that had no site before.
    package var searchesAgain: Bool = false

    package init() {}
}

/// The services of one machine, and what its programs share.
package final class Programs {
    package let access: ProgramAccess
    /// The adopted site with this name. A service has its key and store, because those can change.
    let leader: (_ name: String) -> InstalledSite?
    let root: String
    let turns: Turns
    private let instance: String?
    let searchRoot: String
    let downloads: ChainDownloads = ChainDownloads()
    private(set) var all: [Service] = []
    /// The configuration files that name the services' certificates or keys.
    package private(set) lazy var users: FileUsers = Self.users(of: all, below: searchRoot, instance: instance)
    private(set) lazy var settings: Result<SharedSettings, any Error> = Result(catching: access.settings)
    private var knownSockets: [Listener]?

    package init(of machine: Machine, _ access: ProgramAccess, leader: @escaping (String) -> InstalledSite?) {
        self.access = access
        self.leader = leader
        instance = machine.instance
        searchRoot = machine.searchRoot
        turns = machine.turns
        root = ModuleSettings.serviceFolder(below: machine.searchRoot)
    }

    var sockets: [Listener] {
        let sockets = knownSockets ?? access.sockets()
        knownSockets = sockets
        return sockets
    }

    /// Call it after a program has reloaded or started.
    func forgetSockets() { knownSockets = nil }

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
        guard let folders = Self.names(in: root), let states = Self.names(in: ProgramState.folder(beside: root)) else {
            let failure = CommandFailure(.input, "cannot read \(root)", remedy: "Run this command as root.")
            return [.failure(UnreadableServer(ServerName(program: "services"), .checkFailed, failure))]
        }
        return (folders + states).filter(ServiceScope.isValid).unique.sorted().flatMap(entries)
    }

    private func entries(of program: String) -> [Machine.Entry] {
        func failed(_ cause: any Error) -> Machine.Entry {
            .failure(UnreadableServer(ServerName(program: program), .checkFailed, cause))
        }
        do {
            let state = try ProgramState.load(program, beside: root)
            let (services, lost) = try Self.read(program, below: root, expecting: state.sites)
            guard !services.isEmpty || !lost.isEmpty || state.endings.isEmpty else {
                let cause = CommandFailure(
                    .input, "\(program) was removed, but its credential still signs",
                    remedy: "Run `kmsctl service remove \(program)` again.")
                return [.failure(UnreadableServer(ServerName(program: program), .credentialShared, cause))]
            }
            let own = services.filter { $0.nginxConfiguration == instance }
            all += own
            let server: [Machine.Entry] = own.isEmpty ? [] : [.success(ProgramServer(program, own, state, among: self))]
            return server + lost.map { failed($0.cause) }
        } catch {
            return [failed(error)]
        }
    }

    /// A program's services, and the files of those whose record is missing or damaged.
    ///
    /// - Parameter sites: those that it has had. Like any certificate without its record, they must not be forgotten.
    static func read(_ program: String, below root: String, expecting sites: Set<String>) throws -> (
        services: [Service], lost: [(file: String, cause: CommandFailure)]
    ) {
        let folder = "\(root)/\(program)"
        guard let names = names(in: folder) else {
            throw CommandFailure(.input, "cannot read the folder \(folder)", remedy: "Move other files out of \(root).")
        }
        let present = names.filter { $0.hasSuffix(".pem") || $0.hasSuffix(".json") }.map(\.withoutExtension)
        var result: (services: [Service], lost: [(file: String, cause: CommandFailure)]) = ([], [])
        for stem in sites.union(present).sorted() {
            switch Service.read("\(folder)/\(stem).json", below: root) {
            case .success(let service): result.services.append(service)
            case .failure(let cause): result.lost.append(("\(folder)/\(stem).pem", cause))
            }
        }
        return result
    }

    private static func names(in folder: String) -> [String]? {
        PrivateFile.exists(folder) ? try? GivenFile.names(inFolder: folder) : []
    }
}

extension String {
    var withoutExtension: String { String(self[..<(lastIndex(of: ".") ?? endIndex)]) }
}
