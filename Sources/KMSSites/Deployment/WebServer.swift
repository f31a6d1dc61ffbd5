// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSNginx
import KMSSupport

/// How the agent tests, reloads and reaches the server that uses its file.
package struct WebServer {
    package let testCommand: String
    package let reloadCommand: String
    package var nginxConfiguration: String?
    /// The address for the handshake, if not one from NGINX's configuration.
    package var address: SocketAddress?
    package var confirms: Bool = true

    package init(test: String, reload: String) { (testCommand, reloadCommand) = (test, reload) }

    /// Whether it is an error if NGINX is stopped or does not use the file.
    var isNginx: Bool { nginxConfiguration != nil || Self.namesNginx(reloadCommand) }

    private func run(_ command: String) throws(Subprocess.Failure) {
        try Subprocess.run(["/bin/sh", "-c", command], environment: .module, seconds: 300)
    }

    struct Reload {
        /// Whether new workers have replaced the old ones; nil if none were visible.
        let hasNewWorkers: Bool?
        let deadline: Deadline
    }

    /// Tests the configuration, and returns how many seconds a reload may take.
    func test() throws(Subprocess.Failure) -> Int {
        let start = Deadline.now
        try run(testCommand)
        // A reload takes about as long as the test, and NGINX retries a busy port for 2.5 seconds.
        return 10 + 3 * Int((Deadline.now - start) / 1_000_000_000)
    }

    /// Reloads, and waits until the old workers have stopped accepting connections.
    func reload(_ nginx: NginxConfiguration?, seconds: Int) throws(Subprocess.Failure) -> Reload {
        let process = nginx.flatMap(NginxProcess.init)
        let old = process?.workers ?? []
        try run(reloadCommand)
        let deadline = Deadline(milliseconds: seconds * 1_000)
        func isReloaded() -> Bool {
            // The command may restart NGINX, which changes the master process.
            let new = nginx.flatMap(NginxProcess.init)?.workers ?? []
            return !new.isEmpty && new.isDisjoint(with: old)
        }
        while !old.isEmpty, !isReloaded() {
            guard !deadline.isOver else { return Reload(hasNewWorkers: false, deadline: deadline) }
            Gate.pause(milliseconds: 50)
        }
        return Reload(hasNewWorkers: old.isEmpty ? nil : true, deadline: deadline)
    }

    /// Returns nil if this machine has no configuration, as when NGINX runs in a container.
    func uses() throws -> CertificateUses? {
        guard confirms else { return nil }
        do {
            return CertificateUses(try NginxConfiguration(path: nginxConfiguration ?? impliedConfiguration))
        } catch {
            guard nginxConfiguration != nil else { return nil }
            throw CommandFailure(.input, "cannot read \(error.path): \(error.reason)", remedy: "Check --nginx-conf.")
        }
    }

    private var impliedConfiguration: String {
        for command in [reloadCommand, testCommand] {
            let words = Self.words(command).drop { !Self.namesNginx($0) }
            func value(_ option: String) -> String? { words.drop { $0 != option }.dropFirst().first }
            if let file = value("-c") ?? value("-tc") {
                return file.hasPrefix("/") ? file : "\(value("-p") ?? ".")/\(file)"
            }
        }
        let usual = NginxConfiguration.defaultPath
        return GivenFile.exists(usual) || !isNginx ? usual : NginxProgram()?.configurationPath ?? usual
    }

    private static func words(_ command: String) -> [String] {
        (command.shellWords ?? []).flatMap { $0.split(separator: ";").map(String.init) }
    }

    private static func namesNginx(_ command: String) -> Bool {
        words(command).contains { ["nginx", "nginx.service"].contains($0.split(separator: "/").last) }
    }
}
