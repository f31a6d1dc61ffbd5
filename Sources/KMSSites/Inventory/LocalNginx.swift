// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSNginx
import KMSSupport

/// The NGINX on this machine, and the files that kmsctl keeps for it.
package struct LocalNginx {
    package let path: String
    let program: NginxProgram
    let configuration: NginxConfiguration
    /// The directory of the key references, the chains and the list of sites.
    let directory: String

    package init(path given: String?) throws {
        guard let program = NginxProgram() else {
            throw CommandFailure(
                .input, "NGINX is not installed, or `nginx -V` cannot run",
                remedy: "Run this command on the web server, with nginx in PATH and a writable /tmp.")
        }
        // As an absolute path, a secret would no longer be recognized.
        if let given, !Redaction.isPath(given) {
            throw CommandFailure(.input, "cannot read \(Redaction.hiddenPath)", remedy: "Check --nginx-conf.")
        }
        try self.init(Target.absolute(given ?? program.configurationPath), program)
    }

    private init(_ path: String, _ program: NginxProgram) throws {
        (self.path, self.program, directory) = (path, program, Path.parent(of: path).realPath + "/kms")
        do {
            configuration = try NginxConfiguration(path: path)
        } catch {
            throw CommandFailure(
                .input, "cannot read \(error.path): \(error.reason)",
                remedy: "Run this command as root, and check --nginx-conf.")
        }
        guard configuration.isMain else {
            throw CommandFailure(
                .input, "\(path) has no events block, so it is not NGINX's main configuration",
                remedy: "Specify nginx.conf with --nginx-conf.")
        }
    }

    func reread() throws -> LocalNginx { try LocalNginx(path, program) }

    /// Whether NGINX and the timer use this configuration without an option.
    var isDefault: Bool { path.realPath == program.configurationPath.realPath }

    var isRunning: Bool { NginxProcess(configuration)?.workers.isEmpty == false }

    /// A signal saves `nginx -s reload` from loading every key once more.
    var server: WebServer {
        let master = isRunning ? NginxProcess(configuration) : nil
        var server = WebServer(
            test: "\(program.path.shellWord) -t -q -c \(path.shellWord)",
            reload: master.map { "kill -HUP \($0.pid)" } ?? "true")
        server.nginxConfiguration = path
        return server
    }

    var lockDirectory: String { Path.parent(of: configuration.pidFile) }

    /// Excludes other `kmsctl nginx` commands. `body` gets the configuration as they have left it.
    package func whileLocked<Result>(_ body: (LocalNginx) throws -> Result) throws -> Result {
        guard access(Path.parent(of: path), W_OK) == 0 else {
            throw CommandFailure(
                .input, "cannot write to \(Path.parent(of: path))", remedy: "Run this command as root.")
        }
        // The workers must be able to read lego's challenge files.
        umask(0o022)
        return try DirectoryLock.holding(lockDirectory, isInherited: false) { try body(reread()) }
    }

    /// Returns how many seconds a reload may take.
    func test() throws -> Int {
        do {
            return try server.test()
        } catch {
            throw CommandFailure(.input, "`nginx -t` \(error.reason)", remedy: "Fix the error above.")
        }
    }

    func reload(seconds: Int) throws {
        guard (try? server.reload(configuration, seconds: seconds))?.hasNewWorkers != true else { return }
        throw CommandFailure(
            .unreachable, "NGINX did not reload",
            remedy: "See its error log. If it has used other KMS settings since its start, restart it first.")
    }
}
