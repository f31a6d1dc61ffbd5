// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSNginx
import KMSServices
import KMSServing
import KMSSupport

extension FileUsers {

    /// A sentence for each of kmsctl's files that another program than NGINX or the module appears to use.
    static func warnings(about files: [String], _ nginx: LocalNginx) -> [String] {
        let existing = files.filter(PrivateFile.exists)
        // The package installs this file, whether a program reads it or not.
        let sample = Path.parent(of: ModuleSettings.path) + "/openssl.cnf"
        let search = FileUsers(nginx, of: existing, ignoring: [ModuleSettings.path, sample])
        let own = Set(nginx.configuration.paths)
        // The file of a disabled site is NGINX's too.
        let home = Path.parent(of: nginx.directory) + "/"
        return existing.compactMap { file in
            let others = search.users(of: file).filter { !own.contains($0) && !$0.hasPrefix(home) }
            guard !others.isEmpty else { return nil }
            return
                "Warning: \(clause(others)) \(file). Let that program follow the site: see `kmsctl help service add`."
        }
    }

    /// A sentence for each original certificate file that its site has left behind, and that another program reads.
    package static func readersOfOutdatedFiles(_ nginx: LocalNginx) throws -> [String] {
        let files = try SiteList(nginx).sites.filter(\.hasCombinedFile).flatMap { site -> [String] in
            guard let current = try? CertificateChain(file: nginx.file(site.keyFile)) else { return [] }
            return site.edits.filter { !$0.isOfKey }.map(\.source).unique.filter { file in
                (try? CertificateChain(file: file)).map(current.isNewer) == true
            }
        }
        let search = FileUsers(nginx, of: files)
        return files.compactMap { file in
            let users = search.users(of: file)
            return users.isEmpty ? nil : "\(clause(users)) \(file), which has its site's old certificate"
        }
    }

    /// Names the other programs on this machine that use the sites of these keys, before their renewal ends.
    package static func warnings(aboutSitesOf keys: Set<String>) -> [String] {
        // Only root can read the sites.
        guard geteuid() == 0 else { return [] }
        do {
            let machine = try Machine.local(nil, nil)
            if let failure = machine.unreadable.first?.cause { throw failure }
            let sites = machine.installations.filter { $0.key.map(keys.contains) == true }
            let services = sites.filter { $0.service != nil }.map {
                "Warning: \($0.title) uses this key. See `kmsctl service list`."
            }
            guard let nginx = try? machine.nginx.nginx else { return services }
            let files = sites.filter { $0.isManaged && $0.service == nil }.map(\.certificateFile)
            // A joined site's file outlasts its `server` block.
            let joined = keys.sorted().map { nginx.file($0 + ".pem") }
            return services + warnings(about: (files + joined).unique, nginx)
        } catch {
            return [
                "Warning: other programs on this machine may use the site's file. \(CommandFailure(error).sentence)"
            ]
        }
    }
}
