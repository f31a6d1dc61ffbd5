// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSNginx
import KMSServices
import KMSServing
import KMSSupport

/// The one place that knows every kind of server.
extension Machine {
    /// This machine with its NGINX, if it has one, and its other programs.
    ///
    /// - Parameter nginxConfiguration: the path of NGINX's configuration, if it is not the default one.
    package static func local(_ nginxConfiguration: String?, _ connection: ConnectionOptions?) throws -> Machine {
        try Machine(with: FoundNginx(path: nginxConfiguration), MachineSettings(connection))
    }

    /// - Parameter chainURL: see `NginxServer.init`.
    package convenience init(
        with nginx: FoundNginx?, _ settings: MachineSettings, chainURL: String? = nil,
        programs: ProgramAccess = ProgramAccess()
    ) {
        let instance = nginx?.isDefault == false ? nginx?.path.realPath : nil
        // systemd deletes the runtime directory of a stopped unit.
        let pidFile = nginx.map(\.pidFile).flatMap {
            instance != nil || PrivateFile.exists(Path.parent(of: $0)) ? $0 : nil
        }
        self.init(settings, instance: instance, option: nginx?.option ?? "", statePrefix: pidFile ?? "/run/services") {
            machine in
            guard let nginx else { return Programs(of: machine, programs) { _ in nil }.entries() }
            let entry = nginx.server(rereads: machine.isLocked, chainURL: chainURL)
            let server = try? entry.get()
            server?.forgetRemovedSites = RemovedSites.forget
            let stored = server == nil ? try? SiteList(inDirectory: nginx.directory) : nil
            let others = Programs(of: machine, programs) { name in
                (server?.inventory.list ?? stored)?.sites.first { $0.name == name }.map {
                    InstalledSite($0, in: nginx.directory)
                }
            }
            return [entry.map { $0 }] + others.entries()
        }
        if case .readable(let local)? = nginx { searchRoot = local.searchRoot }
    }

    /// The machine of an NGINX that the caller has read. Without settings, it does not ask the KMS.
    package convenience init(_ nginx: LocalNginx, _ settings: MachineSettings? = nil) throws {
        self.init(with: .readable(nginx), try settings ?? MachineSettings(nil))
    }
}

extension LocalNginx {
    /// Holds its machine's lock. `body` gets the configuration as other commands have left it.
    package func whileLocked<Value>(_ body: (LocalNginx) throws -> Value) throws -> Value {
        try Machine(self).whileLocked { try body(reread()) }
    }

    /// Its machine's services.
    func services() throws -> [InstalledSite] {
        try Machine(self).installations.filter { $0.service != nil }
    }
}
