// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSBackend
import KMSSupport
import OpenSSLCrypto

/// Everything that kmsctl asks of a server's processes.
package protocol ServerControl {
    /// Whether it has workers. A program whose workers kmsctl does not know has none.
    var isRunning: Bool { get }
    /// Tests the configuration, and returns how many seconds a reload may take.
    func test() throws(Subprocess.Failure) -> Int

    /// - Parameter watchingWorkers: whether to wait until the old workers have stopped accepting connections.
    func reload(watchingWorkers: Bool, seconds: Int) throws(Subprocess.Failure) -> Reload

    /// Makes a handshake, and returns the certificates as they were sent. There is at least one.
    func certificates(at probe: TLSProbe, like expected: Certificate) throws(TLSProbe.Failure) -> [Certificate]

    /// Makes these handshakes concurrently. While `body` runs, `certificates` returns each success once.
    ///
    /// - Returns: whether all have succeeded.
    func prefetching(_ handshakes: [TLSProbe: Certificate], _ body: () -> Void) -> Bool

    func response(to probe: HTTPProbe) -> HTTPProbe.Response
}

extension ServerControl {
    package func prefetching(_ handshakes: [TLSProbe: Certificate], _ body: () -> Void) -> Bool {
        body()
        return true
    }
}

package struct Reload {
    /// Whether new workers have replaced the old ones; nil if none were visible.
    package let hasNewWorkers: Bool?
    package let deadline: Deadline

    package init(hasNewWorkers: Bool?, deadline: Deadline) {
        self.hasNewWorkers = hasNewWorkers
        self.deadline = deadline
    }
}

/// Controls a server with shell commands.
package final class ShellControl: ServerControl {
    private let testCommand: String
    private let environment: () -> ChildEnvironment
    private let reloadCommand: () -> String
    private let workers: () -> Set<String>
    /// The handshakes that have timed out in a row. After two, the other sites of a frozen server do not wait.
    private var timeouts: [TLSProbe.Failure] = []
    private var prefetched: [TLSProbe: (expected: [UInt8], sent: [Certificate])] = [:]

    /// - Parameter workers: returns the IDs of the processes that a successful reload replaces.
    package init(
        testCommand: String, environment: @escaping () -> ChildEnvironment, reloadCommand: @escaping () -> String,
        workers: @escaping () -> Set<String>
    ) {
        self.testCommand = testCommand
        self.environment = environment
        self.reloadCommand = reloadCommand
        self.workers = workers
    }

    package var isRunning: Bool { !workers().isEmpty }

    package func test() throws(Subprocess.Failure) -> Int {
        let start = Deadline.now
        try run(testCommand)
        // A reload takes about as long as the test, and NGINX retries a busy port for 2.5 seconds.
        return 10 + 3 * Int((Deadline.now - start) / 1_000_000_000)
    }

    package func reload(watchingWorkers: Bool, seconds: Int) throws(Subprocess.Failure) -> Reload {
        let old = watchingWorkers ? workers() : []
        try run(reloadCommand())
        let deadline = Deadline(milliseconds: seconds * 1_000)
        if old.isEmpty { timeouts = [] }
        guard !old.isEmpty else { return Reload(hasNewWorkers: nil, deadline: deadline) }
        while true {
            // The command may restart the server, which changes the master process.
            let new = workers()
            let isReloaded = !new.isEmpty && new.isDisjoint(with: old)
            if isReloaded { timeouts = [] }
            if isReloaded || deadline.isOver { return Reload(hasNewWorkers: isReloaded, deadline: deadline) }
            Gate.pause(milliseconds: 50)
        }
    }

    package func certificates(at probe: TLSProbe, like expected: Certificate) throws(TLSProbe.Failure) -> [Certificate]
    {
        if prefetched[probe]?.expected == expected.der, let known = prefetched.removeValue(forKey: probe) {
            return known.sent
        }
        if timeouts.count >= 2 { throw timeouts[0] }
        let result = Result { () throws(TLSProbe.Failure) in try probe.certificates(like: expected) }
        if case .failure(let failure) = result, failure.isConnected, failure.isUnresponsive {
            timeouts.append(failure)
        } else {
            timeouts = []
        }
        return try result.get()
    }

    /// A failure is not kept: at a server that blocks on its KMS, it may come from the wait for the other handshakes.
    package func prefetching(_ handshakes: [TLSProbe: Certificate], _ body: () -> Void) -> Bool {
        let list = Array(handshakes)
        // Each handshake restores the handler that it has found.
        let handler = signal(SIGPIPE, SIG_IGN)
        let results = try? Crew.map(list, threads: list.count) { try? $0.key.certificates(like: $0.value) }
        signal(SIGPIPE, handler)
        for case let ((probe, expected), sent?) in zip(list, results ?? []) { prefetched[probe] = (expected.der, sent) }
        let isComplete = prefetched.count == list.count
        body()
        prefetched = [:]
        return isComplete
    }

    package func response(to probe: HTTPProbe) -> HTTPProbe.Response { probe.send() }

    private func run(_ command: String) throws(Subprocess.Failure) {
        try Subprocess.run(["/bin/sh", "-c", command], environment: environment(), seconds: 300)
    }
}
