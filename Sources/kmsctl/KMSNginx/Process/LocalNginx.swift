// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSServing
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

    /// The directory of its configuration.
    package var home: String { Path.parent(of: directory) }

    package init(path given: String?) throws {
        guard let program = try NginxProgram.installed.get() else { throw Self.lackOfProgram }
        // As an absolute path, a secret would no longer be recognized.
        if let given, !Redaction.isPath(given) {
            throw CommandFailure(.input, "cannot read \(Redaction.hiddenPath)", remedy: "Check --nginx-conf.")
        }
        self.init(try Self.read(Target.absolute(given ?? program.configurationPath)), program: program)
    }

    package static var lackOfProgram: CommandFailure {
        CommandFailure(
            .input, "NGINX is not installed",
            remedy:
                "Install NGINX, or run this command on the web server, with nginx in PATH. Angie needs a link of that name."
        )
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
        } workers: {
            NginxProcess(configuration)?.workers ?? []
        }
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
        current.configuration = try Self.read(path)
        return current
    }

    /// Whether NGINX and the timer use this configuration without an option.
    package var isDefault: Bool {
        path.realPath == (program?.configurationPath ?? NginxConfiguration.defaultPath).realPath
    }

    package var hasModule: Bool { configuration.hasKMSModule(in: program) }

    package var isRunning: Bool { control.isRunning }

    package var server: WebServer { WebServer(control, nginxConfiguration: path) }

    private var lockDirectory: String { Path.parent(of: configuration.pidFile) }

    /// Also excludes `kmsctl agent deploy`, which locks the configuration's directory.
    package func excludingAgents(_ body: () throws -> Void) throws {
        let shared = Path.parent(of: directory)
        let hasAgents = access(shared + "/.kmsctl.lock", W_OK) == 0 && shared != lockDirectory.realPath
        try hasAgents ? DirectoryLock.holding(shared, isInherited: false, body) : body()
    }
}
