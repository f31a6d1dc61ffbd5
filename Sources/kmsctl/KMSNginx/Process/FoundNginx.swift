// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSFleet
import KMSServing
import KMSSupport

/// The one search for this machine's NGINX.
package enum FoundNginx {
    case readable(LocalNginx)
    /// The PID file is the one that its main file shows.
    case unreadable(path: String, pidFile: String, cause: CommandFailure)

    /// Returns nil if the machine has none. It throws if the given path is not a main configuration at all.
    package init?(path given: String?) throws {
        let path = Target.absolute(given ?? Self.defaultPath)
        let isAdopted = PrivateFile.exists(Path.parent(of: path) + "/kms/sites.json")
        var isInstalled = true
        if case .success(nil) = NginxProgram.installed { isInstalled = false }
        guard given != nil || isAdopted || (isInstalled && PrivateFile.exists(path)) else { return nil }
        do {
            self = .readable(try LocalNginx(path: given))
        } catch {
            let directives = NginxDirective.all(in: (try? GivenFile(path: path).bytes) ?? [], of: path)
            let pid = directives.first { $0.name == "pid" }
            guard given == nil || pid != nil || directives.contains(where: { $0.name == "events" }) else { throw error }
            let defaults = NginxConfiguration()
            let pidFile = pid.map { defaults.resolveInPrefix($0.value) } ?? defaults.pidFile
            var cause = CommandFailure(error)
            if geteuid() == 0, PrivateFile.isMissingOrEmpty(path) { cause.remedy = "Restore that file." }
            self = .unreadable(path: path, pidFile: pidFile, cause: cause)
        }
    }

    private static var defaultPath: String { NginxProgram()?.configurationPath ?? NginxConfiguration.defaultPath }

    package var path: String {
        switch self {
        case .readable(let nginx): nginx.path
        case .unreadable(let path, _, _): path
        }
    }

    package var pidFile: String {
        switch self {
        case .readable(let nginx): nginx.configuration.pidFile
        case .unreadable(_, let pidFile, _): pidFile
        }
    }

    package var isDefault: Bool { path.realPath == Self.defaultPath.realPath }
    package var option: String { isDefault ? "" : " --nginx-conf \(path.shellWord)" }
    /// kmsctl's directory.
    package var directory: String { Path.parent(of: path).realPath + "/kms" }

    package func get() throws -> LocalNginx {
        switch self {
        case .readable(let nginx): return nginx
        case .unreadable(_, _, let cause): throw cause
        }
    }

    /// - Parameter rereads: whether the configuration may have changed since the search.
    package func server(rereads: Bool, chainURL: String?) -> Result<NginxServer, UnreadableServer> {
        var kind = FindingKind.startFails
        do {
            var nginx = try get()
            if rereads { nginx = try nginx.reread() }
            kind = .checkFailed
            return .success(try NginxServer(nginx, chainURL: chainURL))
        } catch {
            var entry = UnreadableServer(NginxServer.name, kind, error)
            entry.hasSites = PrivateFile.exists(directory) || ContainerStart.isInContainer
            if NginxProcess(pidFile: pidFile) == nil {
                entry.stop = Finding(
                    .nginxStopped, "NGINX is not running", remedy: "Fix the other failure, and start it.")
            }
            return .failure(entry)
        }
    }
}

extension LocalNginx {
    /// The default configuration, for a command that also works without NGINX.
    ///
    /// Root gets nil only if this machine has none. Other users also get it for files that they cannot read.
    package static func ifReadable() throws -> LocalNginx? {
        let found = try FoundNginx(path: nil)
        return geteuid() == 0 ? try found?.get() : try? found?.get()
    }
}
