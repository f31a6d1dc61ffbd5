// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSFleet
import KMSServing
import KMSSupport

/// What sync remembers about one program. It is outside the program's folder, so that it outlasts that folder's loss.
struct ProgramState: Codable, Equatable {
    /// Where the program's credential for one slot comes from.
    struct Credential: Codable, Equatable {
        enum Source: Codable, Equatable {
            /// A clone has another host name, and must not end the original's credential.
            case derived(ServiceScope, host: String)
            /// The operator has made it for this program.
            case own
            /// It is the machine's.
            case shared(furtherKeys: [String])
            /// The machine's would reach further keys, so the program has none.
            case lacking(furtherKeys: [String])
        }

        var source: Source
        let slot: String
        /// The digests of the credential that it comes from, and of its file.
        var origin: String?
        var content: String?
    }

    /// A derived credential that the KMS has yet to end.
    struct Ending: Codable, Equatable {
        let slot: String
        let id: String
    }

    /// A reload that has disturbed the program without success.
    struct Attempt: Codable, Equatable {
        /// What it was to load. Anything else, or a new run of the program, is worth a new attempt.
        let subject: String
        let run: String?
        let count: Int
        let time: Int64
        let cause: String
        let hasRestarted: Bool

        var nextTime: Int64 { time &+ (900 << Int64(min(max(count, 1), 5) - 1)) }
    }

    /// The names of its services' files.
    var sites: Set<String> = []
    /// By the name of the credential's file.
    var credentials: [String: Credential] = [:]
    var endings: [Ending] = []
    /// The digests of the machine's credentials that another user than root could read.
    var exposed: Set<String> = []
    /// True from before a new credential is written until the program has reloaded.
    var owesReload: Bool = false
    /// By site. The empty name is that of the owed reload.
    var attempts: [String: Attempt] = [:]
    /// The addresses that are stopped on purpose, and whether sync has seen each one stopped.
    var paused: [String: Bool] = [:]
    /// The run that the pause was for, and when sync has first seen the pause.
    var pausedRun: String?
    var pauseStart: Int64?

    /// - Parameter root: the folder of all services.
    static func folder(beside root: String) -> String { Path.parent(of: root) + "/service-state" }

    static func load(_ program: String, beside root: String) throws(CommandFailure) -> ProgramState {
        let path = "\(folder(beside: root))/\(program)"
        guard PrivateFile.exists(path) else { return ProgramState() }
        guard let state = try? JSONDecoder().decode(Self.self, from: Data(GivenFile(path: path, limit: 16 << 20).bytes))
        else {
            throw CommandFailure(
                .input, "\(path) is damaged or unreadable, so \(program) is not kept current",
                remedy:
                    "As root, delete it, and run `kmsctl nginx sync`. Its earlier credential then lasts until you replace this server's."
            )
        }
        return state
    }

    /// The file ends with the program's last site and credential.
    func save(_ program: String, beside root: String) throws {
        let path = "\(Self.folder(beside: root))/\(program)"
        guard !sites.isEmpty || !endings.isEmpty else {
            if try PrivateFile.remove(path) { rmdir(Path.parent(of: path)) }
            return
        }
        guard (try? Self.load(program, beside: root)) != self else { return }
        try PrivateFile.makeFolder(of: path)
        try PrivateFile.replace(path, with: Array(JSONEncoder().encode(self)), mode: 0o600)
    }

    var lacksCredential: Bool {
        credentials.values.contains { if case .lacking = $0.source { true } else { false } }
    }

    /// Makes the next sync derive a credential with another ID, and end this one.
    mutating func retireDerived() {
        for (name, credential) in credentials {
            guard case .derived(let scope, let host) = credential.source else { continue }
            if host == ServerReport.hostName { endings.append(Ending(slot: credential.slot, id: scope.id)) }
            credentials[name] = nil
        }
    }

    /// A pause ends at each address that runs, once the program has stopped somewhere or restarted, or after a day.
    ///
    /// - Parameter isStopped: by address.
    mutating func updatePause(_ isStopped: [String: Bool], run: String?, now: Int64) {
        for (address, stopped) in isStopped where stopped && paused[address] != nil { paused[address] = true }
        let start = pauseStart ?? now
        pauseStart = start
        guard paused.values.contains(true) || run != pausedRun || !(0..<86_400).contains(now &- start) else { return }
        for (address, stopped) in isStopped where !stopped { paused[address] = nil }
    }
}
