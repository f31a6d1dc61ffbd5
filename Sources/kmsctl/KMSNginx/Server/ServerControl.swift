// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSSupport
import OpenSSLCrypto

/// Everything that kmsctl asks of a web server's processes.
package protocol ServerControl {
    func isRunning(_ nginx: NginxConfiguration) -> Bool

    /// Tests the configuration, and returns how many seconds a reload may take.
    func test() throws(Subprocess.Failure) -> Int

    /// Reloads, and waits until the old workers of `nginx` have stopped accepting connections.
    func reload(_ nginx: NginxConfiguration?, seconds: Int) throws(Subprocess.Failure) -> Reload

    /// Makes a handshake, and returns the certificates as they were sent. There is at least one.
    func certificates(at probe: TLSProbe, like expected: Certificate) throws(TLSProbe.Failure) -> [Certificate]

    func response(to probe: HTTPProbe) -> HTTPProbe.Response
}

package struct Reload {
    /// Whether new workers have replaced the old ones; nil if none were visible.
    let hasNewWorkers: Bool?
    let deadline: Deadline

    package init(hasNewWorkers: Bool?, deadline: Deadline) {
        self.hasNewWorkers = hasNewWorkers
        self.deadline = deadline
    }
}

/// Controls a server with shell commands.
struct ShellControl: ServerControl {
    let testCommand: String
    let reloadCommand: () -> String

    func isRunning(_ nginx: NginxConfiguration) -> Bool { !workers(of: nginx).isEmpty }

    func test() throws(Subprocess.Failure) -> Int {
        let start = Deadline.now
        try run(testCommand)
        // A reload takes about as long as the test, and NGINX retries a busy port for 2.5 seconds.
        return 10 + 3 * Int((Deadline.now - start) / 1_000_000_000)
    }

    func reload(_ nginx: NginxConfiguration?, seconds: Int) throws(Subprocess.Failure) -> Reload {
        let old = workers(of: nginx)
        try run(reloadCommand())
        let deadline = Deadline(milliseconds: seconds * 1_000)
        guard !old.isEmpty else { return Reload(hasNewWorkers: nil, deadline: deadline) }
        while true {
            // The command may restart NGINX, which changes the master process.
            let new = workers(of: nginx)
            let isReloaded = !new.isEmpty && new.isDisjoint(with: old)
            if isReloaded || deadline.isOver { return Reload(hasNewWorkers: isReloaded, deadline: deadline) }
            Gate.pause(milliseconds: 50)
        }
    }

    func certificates(at probe: TLSProbe, like expected: Certificate) throws(TLSProbe.Failure) -> [Certificate] {
        try probe.certificates(like: expected)
    }

    func response(to probe: HTTPProbe) -> HTTPProbe.Response { probe.send() }

    private func workers(of nginx: NginxConfiguration?) -> Set<String> {
        nginx.flatMap(NginxProcess.init)?.workers ?? []
    }

    private func run(_ command: String) throws(Subprocess.Failure) {
        try Subprocess.run(["/bin/sh", "-c", command], environment: .nginxTest, seconds: 300)
    }
}
