// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSHealth
import KMSSupport

/// The servers that share one lock, state, timer and report.
package final class Machine {
    package typealias Entry = Result<any Server, UnreadableServer>

    package var settings: MachineSettings
    /// The configuration file that selects it, if it is not the default machine. A second NGINX is a machine of its own.
    package let instance: String?
    /// What a command needs to select it, with a leading space.
    package let option: String
    /// The prefix of the usual paths, such as /etc.
    package var searchRoot: String = ""
    /// Whether another command may have changed what was read before the lock was taken.
    package private(set) var isLocked: Bool = false
    /// How the path of its state begins. The lock is in the same directory.
    private let statePrefix: String
    private let read: (Machine) -> [Entry]
    private var knownEntries: [Entry]?
    package private(set) lazy var state: SyncState = .load(prefix: statePrefix)
    /// Those of the servers that sync treats side by side.
    package let turns: Turns = .init()

    /// - Parameter read: returns the servers in the order of a sync.
    package init(
        _ settings: MachineSettings, instance: String?, option: String, statePrefix: String,
        read: @escaping (Machine) -> [Entry]
    ) {
        self.settings = settings
        self.instance = instance
        self.option = option
        self.statePrefix = statePrefix
        self.read = read
    }

    private var entries: [Entry] {
        if let knownEntries { return knownEntries }
        let entries = read(self).map { entry in
            entry.mapError { failure in
                var server = failure
                server.hasSites = server.hasSites || state.hasSites(of: server.name)
                return server
            }
        }
        knownEntries = entries
        return entries
    }

    package var servers: [any Server] { entries.compactMap { try? $0.get() } }
    package var unreadable: [UnreadableServer] {
        entries.compactMap { if case .failure(let entry) = $0 { entry } else { nil } }
    }
    /// Those that fail a sync. A server that has never had a site in the KMS does not, beside another one.
    package var failedServers: [UnreadableServer] { unreadable.filter { $0.hasSites || servers.isEmpty } }
    package var installations: [InstalledSite] { servers.flatMap(\.installations) }
    var stateDirectory: String { Path.parent(of: statePrefix) }
    package var isEmpty: Bool { entries.isEmpty }
    /// Whether the timer syncs it.
    package var isDefault: Bool { instance == nil }
    package var syncCommand: String { SyncTimer.command(with: option) }
    /// What a server file has written to the module's settings. With that, it belongs to a group even without a site.
    package var connection: ModuleSettings.Record? { servers.compactMap(\.connection).first }

    /// Whether sync has anything to keep current.
    package var isInGroup: Bool {
        connection != nil || unreadable.contains(where: \.hasSites) || installations.contains(where: \.isManaged)
    }

    package func server(of site: InstalledSite) -> (any Server)? {
        for case .success(let server) in entries where server.name == site.server { return server }
        return nil
    }

    /// The sites of a sync. A server name also selects that site at the other servers.
    package func syncedSites(named names: [String] = []) throws -> [InstalledSite] {
        do {
            return try installations.filter(\.isManaged).named(
                names, what: "site that kmsctl manages", hint: " See `kmsctl nginx status`.")
        } catch {
            throw unreadable.first?.cause ?? CommandFailure(error)
        }
    }

    /// Call it after a change to the set of servers.
    package func reread() { knownEntries = nil }

    /// Excludes other commands that change its servers. `body` sees the machine as they have left it.
    package func whileLocked<Value>(waits: Bool = true, _ body: () throws -> Value) throws -> Value {
        let directory = stateDirectory
        guard access(directory, W_OK) == 0 else {
            throw CommandFailure(.input, "cannot write to \(directory)", remedy: "Run this command as root.")
        }
        // A server's workers must be able to read lego's challenge files.
        umask(0o022)
        return try DirectoryLock.holding(directory, isInherited: false, waits: waits) {
            isLocked = true
            state = .load(prefix: statePrefix)
            reread()
            return try body()
        }
    }
}
