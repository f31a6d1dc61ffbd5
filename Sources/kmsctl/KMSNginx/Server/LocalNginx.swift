// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSSupport

/// The NGINX on this machine, and the files that kmsctl keeps for it.
package struct LocalNginx {
    package let path: String
    /// Nil if NGINX is not installed.
    package let program: NginxProgram?
    package private(set) var configuration: NginxConfiguration
    /// The directory of the key references, the chains and the list of sites.
    package let directory: String
    package var control: any ServerControl
    /// The shell command that tests the configuration.
    package let testCommand: String
    /// The prefix of the usual paths, such as /etc, in a search for other programs' files.
    package var searchRoot: String = ""

    /// A machine whose NGINX has no configuration yet, or that has no NGINX.
    package static var absent: LocalNginx { LocalNginx(NginxConfiguration(), program: nil) }

    package var isAbsent: Bool { configuration.paths.isEmpty }

    /// How the paths of sync's state begin. It is lost with a reboot.
    package var statePrefix: String { isAbsent ? Self.statePrefixWithoutNginx : configuration.pidFile }

    package static var statePrefixWithoutNginx: String { "/run/services" }

    package init(path given: String?) throws {
        guard let program = try NginxProgram.installed.get() else {
            throw CommandFailure(
                .input, "NGINX is not installed",
                remedy:
                    "Install NGINX, or run this command on the web server, with nginx in PATH. Angie needs a link of that name."
            )
        }
        // As an absolute path, a secret would no longer be recognized.
        if let given, !Redaction.isPath(given) {
            throw CommandFailure(.input, "cannot read \(Redaction.hiddenPath)", remedy: "Check --nginx-conf.")
        }
        self.init(try Self.read(Target.absolute(given ?? program.configurationPath)), program: program)
    }

    package init(_ configuration: NginxConfiguration, program: NginxProgram?) {
        self.configuration = configuration
        self.program = program
        path = Target.absolute(configuration.paths.first ?? NginxConfiguration.defaultPath)
        directory = Path.parent(of: path).realPath + "/kms"
        let test = "\((program?.path ?? "nginx").shellWord) -t -q -c \(path.shellWord)"
        testCommand = test + (configuration.startCommand?.pathOptions ?? "")
        control = ShellControl(testCommand: testCommand) {
            LocalNginx(configuration, program: program).testEnvironment
        } reloadCommand: {
            // A signal saves `nginx -s reload` from loading every key once more.
            guard let master = NginxProcess(configuration), !master.workers.isEmpty else { return "true" }
            return "kill -HUP \(master.pid)"
        }
    }

    /// The default configuration, for a command that also works without NGINX.
    ///
    /// Root gets nil only if this machine is no web server. Other users also get it for files that they cannot read.
    package static func ifReadable() throws -> LocalNginx? {
        guard geteuid() == 0 else { return try? LocalNginx(path: nil) }
        let program = try NginxProgram.installed.get()
        let path = program?.configurationPath ?? NginxConfiguration.defaultPath
        let isAdopted = PrivateFile.exists(Path.parent(of: path) + "/kms/sites.json")
        let isConfigured = program != nil && PrivateFile.exists(path)
        guard isAdopted || isConfigured else { return nil }
        return try LocalNginx(path: nil)
    }

    /// The paths of a configuration that cannot be read as a whole, as far as its main file shows them.
    package static func guessPaths(of given: String?) -> (configuration: String, pidFile: String) {
        let path = Target.absolute(given ?? NginxProgram()?.configurationPath ?? NginxConfiguration.defaultPath)
        let directives = NginxDirective.all(in: (try? GivenFile(path: path).bytes) ?? [], of: path)
        let defaults = NginxConfiguration()
        guard let line = directives.first(where: { $0.name == "pid" }) else { return (path, defaults.pidFile) }
        return (path, defaults.resolveInPrefix(line.value))
    }

    private static func read(_ path: String) throws -> NginxConfiguration {
        let configuration: NginxConfiguration
        do {
            configuration = try NginxConfiguration(path: path)
        } catch {
            throw error.described(remedy: "Run this command as root, and check --nginx-conf.")
        }
        guard configuration.isMain else {
            throw CommandFailure(
                .input, "\(path) has no events block, so it is not NGINX's main configuration",
                remedy: "Specify nginx.conf with --nginx-conf.")
        }
        return configuration
    }

    package func reread() throws -> LocalNginx {
        var current = self
        if !isAbsent { current.configuration = try Self.read(path) }
        return current
    }

    /// Whether NGINX and the timer use this configuration without an option.
    package var isDefault: Bool {
        path.realPath == (program?.configurationPath ?? NginxConfiguration.defaultPath).realPath
    }

    package var hasModule: Bool { configuration.hasKMSModule(in: program) }

    package var isRunning: Bool { !isAbsent && control.isRunning(configuration) }

    package var server: WebServer { WebServer(control, nginxConfiguration: path) }

    private var lockDirectory: String { Path.parent(of: statePrefix) }

    /// Excludes other `kmsctl nginx` commands. `body` gets the configuration as they have left it.
    package func whileLocked<Result>(_ body: (LocalNginx) throws -> Result) throws -> Result {
        guard access(lockDirectory, W_OK) == 0 else {
            throw CommandFailure(.input, "cannot write to \(lockDirectory)", remedy: "Run this command as root.")
        }
        // The workers must be able to read lego's challenge files.
        umask(0o022)
        return try DirectoryLock.holding(lockDirectory, isInherited: false) { try body(reread()) }
    }

    /// Also excludes `kmsctl agent deploy`, which locks the configuration's directory.
    package func excludingAgents(_ body: () throws -> Void) throws {
        let shared = Path.parent(of: directory)
        let hasAgents = access(shared + "/.kmsctl.lock", W_OK) == 0 && shared != lockDirectory.realPath
        try hasAgents ? DirectoryLock.holding(shared, isInherited: false, body) : body()
    }
}
