// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSChains
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// What has signed a handshake.
package enum Signer {
    case kms, keyFile
    /// The receipts could not be collected.
    case unknown
}

/// Everything that kmsctl asks of a program's processes. A program has no test, and no known workers.
package protocol ProgramControl: AnyObject, ServerControl {
    /// How long the program may refuse connections after a reload or restart.
    var startSeconds: Int { get }
    /// How many reloads have succeeded, and whether one has hung.
    var reloads: Int { get }
    var hasHung: Bool { get }

    func handshake(at probe: TLSProbe, like expected: Certificate) throws(TLSProbe.Failure) -> (
        certificates: [Certificate], signer: Signer
    )
    func restart(unit: String) throws(Subprocess.Failure)
    /// Whether a client's user can sign with its files and variables.
    func signs(for client: Service) -> Served
}

extension ProgramControl {
    /// OpenSSL's command takes the client's place, because a job is seldom running.
    package func signs(for client: Service) -> Served {
        guard let account = try? client.account else { return .notLoaded("the user \(client.user) does not exist") }
        guard let openssl = Subprocess.programs(named: "openssl", in: "/usr/bin:/usr/local/bin").first else {
            return .unknown("the command openssl is not installed")
        }
        let change = ["/usr/bin/setpriv", "--reuid=\(account.user)", "--regid=\(account.group)", "--init-groups", "--"]
        let request = [openssl, "req", "-new", "-subj", "/CN=test", "-key", client.keyPath, "-out", "/dev/null"]
        let command = (account.user == geteuid() ? [] : change) + ["/usr/bin/env"] + client.variables + request
        do {
            let (output, failure) = try Subprocess.capture(command, environment: .basic)
            guard failure != nil else { return .served }
            return .notLoaded("\(client.user) cannot sign with \(client.keyPath): \(output.prefix { !$0.isNewline })")
        } catch {
            return .unknown(CommandFailure(error).message)
        }
    }

    package var isRunning: Bool { false }
    package func test() -> Int { 10 }
    package func response(to probe: HTTPProbe) -> HTTPProbe.Response { probe.send() }
}

/// It lets the other programs' syncs run while it waits.
final class ShellProgramControl: ProgramControl {
    let startSeconds: Int = 120
    private(set) var reloads: Int = 0
    private(set) var hasHung: Bool = false
    private let service: Service
    private let turns: Turns
    /// The handshakes that have timed out in a row. After two, the other listeners of a frozen program do not wait.
    private var timeouts: [TLSProbe.Failure] = []
    private var mayWaitForReceipts: Bool = true

    init(_ service: Service, _ turns: Turns) {
        self.service = service
        self.turns = turns
    }

    func reload(watchingWorkers: Bool, seconds: Int) throws(Subprocess.Failure) -> Reload {
        try run(["/bin/sh", "-c", service.reloadCommand])
        reloads += 1
        return Reload(hasNewWorkers: nil, deadline: Deadline(milliseconds: seconds * 1_000))
    }

    func restart(unit: String) throws(Subprocess.Failure) {
        try run(["systemctl", "try-restart", "--", unit + ".service"])
    }

    private func run(_ command: [String]) throws(Subprocess.Failure) {
        // systemd's default limits for a stop and a start.
        let seconds = 180
        let deadline = Deadline(milliseconds: seconds * 1_000)
        defer { hasHung = hasHung || deadline.isOver }
        try turns.waiting { () throws(Subprocess.Failure) in
            try Subprocess.run(command, environment: .basic, seconds: seconds)
        }
        timeouts = []
    }

    func certificates(at probe: TLSProbe, like expected: Certificate) throws(TLSProbe.Failure) -> [Certificate] {
        try turns.waiting { () throws(TLSProbe.Failure) in try probe.certificates(like: expected) }
    }

    func handshake(at probe: TLSProbe, like expected: Certificate) throws(TLSProbe.Failure) -> (
        certificates: [Certificate], signer: Signer
    ) {
        if let timeout = timeouts.first, timeouts.count >= 2 { throw timeout }
        do {
            let result = try turns.waiting { () throws(TLSProbe.Failure) in try observe(probe, like: expected) }
            timeouts = []
            if case .unknown = result.signer { mayWaitForReceipts = false }
            return result
        } catch {
            timeouts = error.isConnected && error.isUnresponsive ? timeouts + [error] : []
            throw error
        }
    }

    private func observe(_ probe: TLSProbe, like expected: Certificate) throws(TLSProbe.Failure) -> (
        certificates: [Certificate], signer: Signer
    ) {
        let patience = Deadline(milliseconds: mayWaitForReceipts ? 12_000 : 0)
        guard let receipts = Receipts(for: service.folder, waitingUntil: patience) else {
            return (try probe.certificates(like: expected), .unknown)
        }
        let handshake = try probe.handshake(like: expected)
        return (handshake.certificates, receipts.include(handshake.signedMessage) ? .kms : .keyFile)
    }
}
