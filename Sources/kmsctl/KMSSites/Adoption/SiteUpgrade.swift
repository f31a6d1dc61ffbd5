// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx
import KMSRenewal
import KMSServing
import KMSSupport

/// Brings what earlier releases have adopted to format 2 of `sites.json`. No other code knows their forms.
package struct SiteUpgrade {
    private let server: NginxServer
    private var nginx: LocalNginx { server.inventory.nginx }

    /// A sync begins with this. After a failure, the sites stay as they are, and the next sync tries again.
    package static func run(on machine: Machine) {
        guard let server = try? machine.nginx else { return }
        do {
            try SiteUpgrade(server: server).run(isOnlyServer: machine.servers.count == 1)
        } catch {
            Output.note("warning: the adopted sites keep their old form for now. \(CommandFailure(error).sentence)")
        }
    }

    private func run(isOnlyServer: Bool) throws {
        let isOutdated = server.inventory.list.format < SiteList.currentFormat
        let separate = server.inventory.sites.filter { site in
            guard site.entry?.isPending == false, !site.hasCombinedFile, PrivateFile.exists(site.keyFile) else {
                return false
            }
            // In format 2, a line that names the original certificate is the operator's doing.
            return nginx.owns(site.certificateFile) ? site.store != nil : isOutdated
        }
        if !separate.isEmpty { try takeCertificates(of: separate) }
        // Format 1 needed no list for these files. Services are younger than format 2.
        if isOutdated || (isOnlyServer && !server.isAdopted) { try takeAgentFiles() }
        guard isOutdated else { return }
        try moveChallenges()
        var list = try SiteList(nginx)
        list.format = SiteList.currentFormat
        try list.save(nginx, in: FileTransaction())
        try server.refresh()
    }

    /// A key with one certificate gets one file for both, which can follow the stored chain. Several certificates get copies.
    private func takeCertificates(of sites: [InstalledSite]) throws {
        var list = try SiteList(nginx)
        var files = SiteFiles(nginx, list)
        let configuration = nginx.configuration
        let positions = Dictionary(zip(list.sites.map(\.name), 0...)) { first, _ in first }
        let ordinals = configuration.serverOrdinals
        var contents: [String: [UInt8]] = [:]
        var servers: Set<Int> = []
        for site in sites {
            guard let index = site.entry.flatMap({ positions[$0.name] }) else { continue }
            let chain = try CertificateChain(file: site.certificateFile)
            var entry = list.sites[index]
            let isCombined = site.store != nil
            let name = isCombined ? entry.combinedFile : "\(entry.name).\(chain.fingerprint.prefix(8)).crt"
            try Deployment.checkContent(of: nginx.file(name))
            let reference = isCombined ? try InputFile.read(site.keyFile, what: "the key reference").bytes : []
            contents[nginx.file(name)] = try reference + chain.pem()
            for block in server.inventory.uses.sites(using: site.certificateFile).map(\.block) {
                func lines(_ directive: String, with file: String) -> [NginxDirective] {
                    configuration.directives(directive, in: configuration.blocks[block]).filter {
                        configuration.resolve($0.value).realPath == file
                    }
                }
                let keyLines = lines("ssl_certificate_key", with: site.keyFile)
                guard !keyLines.isEmpty else { continue }
                for line in lines("ssl_certificate", with: site.certificateFile) + (isCombined ? keyLines : []) {
                    try files.point(line, to: name, &entry).map { Output.note("\($0). Update any template") }
                }
                if let ordinal = ordinals[block] { servers.insert(ordinal) }
            }
            entry.files = (entry.files + [name]).unique
            if isCombined { entry.certificate = chain.fingerprint }
            list.sites[index] = entry
        }
        list.editedFiles = (list.editedFiles + files.editor.files.map(\.realPath)).unique
        var handshakes = SiteHandshakes(nginx, blocks: servers)
        try Transaction.run(nginx) { transaction in
            try list.save(nginx, in: transaction)
            for (path, content) in contents { try transaction.write(content, to: path) }
            try files.editor.apply(in: transaction)
            try transaction.testAndReload(nginx)
            try handshakes.verify(nginx)
        }
        try server.refresh()
    }

    /// Sync kept each `kms-KEY.pem` current that had no timer of its own. That file stays, in case a template names it again.
    private func takeAgentFiles() throws {
        let sites = server.inventory.sites.filter { site in
            let name = site.keyFile.fileName
            return site.hasCombinedFile && site.source?.reference != nil && name.hasPrefix("kms-")
                && name.hasSuffix(".pem")
                && !PrivateFile.exists(
                    "/etc/systemd/system/timers.target.wants/kms-deploy@\(name.dropFirst(4).dropLast(4)).timer")
        }
        guard !sites.isEmpty else { return }
        var list = try SiteList(nginx)
        var files = SiteFiles(nginx, list)
        var contents: [String: [UInt8]] = [:]
        let ordinals = nginx.configuration.serverOrdinals
        let blocks = sites.flatMap { server.inventory.uses.sites(using: $0.certificateFile) }.compactMap {
            ordinals[$0.block]
        }
        var handshakes = SiteHandshakes(nginx, blocks: Set(blocks))
        for site in sites {
            let name = String(site.keyFile.fileName.dropFirst(4).dropLast(4))
            let options = try? OptionsFile(path: "/etc/kms-pkcs11/deploy/\(name).conf")
            var entry = SiteList.Entry(
                name: name, slot: site.slot ?? "", key: site.source?.reference?.keyName(expected: name) ?? name,
                publicKey: try CertificateChain(file: site.keyFile).publicKeyInfo.sha256, hosts: site.hosts,
                files: [name + ".pem"], isPending: false,
                chainURL: options?.values(of: "--chain-file").last)
            for line in nginx.configuration.directives
            where line.name.hasPrefix("ssl_certificate")
                && nginx.configuration.resolve(line.value).realPath == site.keyFile
            {
                try files.point(line, to: entry.combinedFile, &entry).map { Output.note("\($0). Update any template") }
            }
            guard !entry.edits.isEmpty, !list.sites.contains(where: { $0.name == name }) else { continue }
            list.sites.append(entry)
            contents[nginx.file(entry.combinedFile)] = try InputFile.read(site.keyFile, what: "the site's file").bytes
        }
        list.editedFiles = (list.editedFiles + files.editor.files.map(\.realPath)).unique
        try Transaction.run(nginx) { transaction in
            try transaction.makeDirectory(nginx.directory)
            try list.save(nginx, in: transaction)
            for (path, content) in contents where !PrivateFile.exists(path) { try transaction.write(content, to: path) }
            try files.editor.apply(in: transaction)
            try transaction.testAndReload(nginx)
            try handshakes.verify(nginx)
        }
        try server.refresh()
    }

    /// The webroot was in kmsctl's directory, which hardening guides close to the workers. The names were in /run.
    private func moveChallenges() throws {
        let old = server.challenge.installed
        let state = server.inventory.sites.compactMap(\.renewal).first?.stateDirectory
        let challenge = HTTPChallenge(nginx, stateDirectory: state, keepsWebroot: old.webroot.map(nginx.owns) != true)
        var new = challenge.snippet(withWebroot: old.webroot != nil, renewers: nil)
        new.nameDirectories = old.nameDirectories.map { challenge.names.directory(of: $0.fileName) }.unique
        guard new.webroot != old.webroot || new.nameDirectories != old.nameDirectories else { return }
        let names = old.nameDirectories.map { ($0.fileName, Set(challenge.names.entries(of: $0))) }
        try challenge.names.set(Dictionary(names) { $0.union($1) })
        try Transaction.run(nginx) { transaction in
            try challenge.write(new, in: transaction)
            try transaction.testAndReload(nginx)
        }
    }
}
