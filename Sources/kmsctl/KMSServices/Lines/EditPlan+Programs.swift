// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSServing
import KMSSupport

/// What each program needs besides the service's files, and its lines if it has no old ones.
extension EditPlan {
    private var certificate: String { service.certificatePath }
    private var key: String { service.keyPath }

    /// For a list of ciphers that kmsctl has not found.
    private var cipherAdvice: [ConfigurationEdit] {
        acceptsRSAKeyExchange ? [ConfigurationEdit(.add, "its list of ciphers, at the end", [":!kRSA"])] : []
    }

    var unknownProgram: [ConfigurationEdit] {
        [
            ConfigurationEdit(.add, "its configuration, as the certificate of each listener", [certificate]),
            ConfigurationEdit(.add, "its configuration, as the key of each listener", [key]),
        ] + cipherAdvice
    }

    var haproxy: [ConfigurationEdit] {
        var edits = replacements()
        for (folder, files) in Dictionary(grouping: folderEntries, by: Path.parent).sorted(by: { $0.key < $1.key }) {
            // The first name in the folder is the default site, so the link keeps the name.
            let link = files.first { !$0.hasSuffix(".key") } ?? "\(folder)/\(service.file.fileName)"
            let moves = files.filter { $0.realPath != service.file.realPath }.map {
                "mv --backup=numbered \($0.shellWord) \("\(folder).\($0.fileName).old".shellWord)"
            }
            edits.append(ConfigurationEdit(.run, folder, moves + ["ln -sf \(certificate.shellWord) \(link.shellWord)"]))
        }
        if edits.isEmpty {
            let place = "/etc/haproxy/haproxy.cfg, in the site's bind line, after `ssl` and any other site's `crt`"
            edits = [ConfigurationEdit(.add, place, ["crt " + certificate])]
        }
        return edits + configuration.lines.filter { $0.sets("chroot") }.map { ConfigurationEdit(.replace, at: $0, []) }
    }

    var apache: [ConfigurationEdit] {
        guard !certificates.isEmpty else {
            let lines = ["SSLCertificateFile " + certificate, "SSLCertificateKeyFile " + key]
            return [ConfigurationEdit(.add, "the site's VirtualHost, without SSLCertificateChainFile", lines)]
                + cipherAdvice
        }
        let blocks = Set(certificates.map(\.line.block))
        let chainFiles = configuration.lines.filter { $0.sets("SSLCertificateChainFile") && blocks.contains($0.block) }
        return replacements() + chainFiles.map { ConfigurationEdit(.replace, at: $0, []) }
            + cipherEdits("SSLCipherSuite", inherits: true, fallback: "DEFAULT")
    }

    var mosquitto: [ConfigurationEdit] {
        guard !certificates.isEmpty else {
            let lines = ["certfile " + certificate, "keyfile " + key]
            return [ConfigurationEdit(.add, "Mosquitto's configuration, below each TLS listener", lines)] + cipherAdvice
        }
        return replacements()
            + cipherEdits("ciphers", inherits: false, fallback: "DEFAULT:!aNULL:!eNULL:!LOW:!EXPORT:!SSLv2:@STRENGTH")
    }

    var postgresql: [ConfigurationEdit] {
        let ports = service.listeners.compactMap { $0.probe.address.port.map(String.init) }
        let watched = configuration.lines.filter { $0.sets("port") && $0.words.contains(where: ports.contains) }
        var clusters = (mentions.map(\.line) + watched).map(\.root).unique
        if clusters.isEmpty { clusters = [configuration.roots.first ?? "/etc/postgresql/VERSION/main/postgresql.conf"] }
        var edits = replacements()
        // Without these lines, a cluster reads server.crt and server.key.
        for root in clusters where !mentions.contains(where: { $0.line.root == root }) {
            edits += ["ssl = on", "ssl_cert_file = '\(certificate)'", "ssl_key_file = '\(key)'"].flatMap {
                setting($0, in: root)
            }
        }
        let variables = service.variables.map { $0.replacing("=", with: " = '", maxReplacements: 1) + "'" }
        return edits
            + clusters.flatMap { root -> [ConfigurationEdit] in
                let file = Path.parent(of: root) + "/environment"
                guard PrivateFile.exists(file) else {
                    return [ConfigurationEdit(.add, "its environment", service.variables)]
                }
                return appending(variables, to: file, unlessIn: ProgramConfiguration(roots: [file]))
            }
    }

    var dovecot: [ConfigurationEdit] {
        let root = configuration.roots.first ?? "/etc/dovecot/dovecot.conf"
        let output = try? Subprocess.capture(["/usr/sbin/dovecot", "--version"], environment: .basic).output
        let version = output?.split { !$0.isNumber }.prefix(2).compactMap { Int($0) } ?? []
        // Version 2.4 has renamed these settings.
        let isOld = version.lexicographicallyPrecedes([2, 4])
        var edits = replacements()
        if certificates.isEmpty {
            let files =
                isOld
                ? ["ssl_cert = <" + certificate, "ssl_key = <" + key]
                : ["ssl_server_cert_file = " + certificate, "ssl_server_key_file = " + key]
            let named = chain.names.flatMap { ["local_name \($0.text) {"] + files.map { "  " + $0 } + ["}"] }
            edits.append(ConfigurationEdit(.append, root, hasOtherSites ? named : files))
        }
        let variables =
            isOld
            ? ["import_environment = $import_environment " + service.variables.joined(separator: " ")]
            : ["import_environment {"]
                + service.variables.map { "  " + $0.replacing("=", with: " = ", maxReplacements: 1) } + ["}"]
        // A login process reaches the KMS only outside its chroot.
        let logins = ["imap", "pop3", "submission", "managesieve"].map { $0 + "-login" }.filter { login in
            ["/usr/lib", "/usr/libexec"].contains { Subprocess.isProgram("\($0)/dovecot/\(login)") }
        }
        return edits + appending(variables, to: root, unlessIn: configuration)
            + logins.compactMap { login in
                let blocks = configuration.lines.filter { $0.words == ["service", login] }.map(\.block)
                let chroot = configuration.lines.last { blocks.contains($0.block) && $0.sets("chroot") }
                return chroot?.words.count == 1
                    ? nil : ConfigurationEdit(.append, root, ["service \(login) {", "  chroot =", "}"])
            }
    }

    /// Lines that pass the variables.
    private func appending(_ lines: [String], to file: String, unlessIn present: ProgramConfiguration)
        -> [ConfigurationEdit]
    {
        let paths = [service.opensslFile, service.settingsFile]
        let old = present.lines.filter { $0.words.contains(where: paths.contains) }
        guard Set(old.flatMap(\.words)).isSuperset(of: paths) else { return [ConfigurationEdit(.append, file, lines)] }
        return old.map { ConfigurationEdit(.replace, at: $0, [$0.text]) }
    }

    var postfix: [ConfigurationEdit] {
        // Postfix reads no key reference from a list of chain files.
        let listed = mentions.filter { $0.line.text.contains("_tls_chain_files") }
        var edits = replacements(of: mentions.filter { !$0.line.text.contains("_tls_chain_files") })
        for mention in listed {
            guard let list = mention.line.words.first(where: { $0.hasSuffix("_tls_chain_files") }) else { continue }
            let prefix = list.dropLast("chain_files".count)
            let values = [(list, ""), (prefix + "cert_file", certificate), (prefix + "key_file", key)]
            edits +=
                mention.line.file.fileName == "main.cf"
                ? values.flatMap { setting("\($0) =" + ($1.isEmpty ? "" : " " + $1), in: mention.line.root) }
                : [ConfigurationEdit(.replace, at: mention.line, values.map { "  -o \($0)=\($1)" })]
        }
        var folders = mentions.map { Path.parent(of: $0.line.root) }.unique
        if folders.isEmpty {
            folders = [Postfix.folder]
            edits = ["smtpd_tls_cert_file = " + certificate, "smtpd_tls_key_file = " + key, "smtpd_tls_chain_files ="]
                .flatMap {
                    setting($0, in: Postfix.folder + "/main.cf")
                }
        }
        for folder in folders {
            func add(_ words: [String], to name: String, separator: String) {
                let present = Postfix.value(of: name, in: folder, expanded: false).split(whereSeparator: \.isWhitespace)
                let missing = words.filter { word in !present.contains { $0.split(separator: ",").contains(word[...]) }
                }
                let value = ([present.joined(separator: " ")] + missing).filter { !$0.isEmpty }.joined(
                    separator: separator)
                edits += setting("\(name) = \(value)", in: folder + "/main.cf")
            }
            add(service.variables, to: "import_environment", separator: " ")
            if acceptsRSAKeyExchange { add(["kRSA"], to: "smtpd_tls_exclude_ciphers", separator: ", ") }
        }
        let option = "smtpd_tls_exclude_ciphers="
        let overrides = configuration.lines.filter { $0.file.fileName == "master.cf" && $0.text.contains(option) }
        for line in overrides where acceptsRSAKeyExchange && !line.words.contains("kRSA") {
            edits.append(ConfigurationEdit(.replace, at: line, [line.text.replacing(option, with: option + "kRSA,")]))
        }
        // A list of chain files overrides the lines that it now replaces.
        return edits.reversed().reduce(into: []) { kept, edit in
            let isSuperseded =
                edit.action == .replace
                && kept.contains { ($0.action, $0.file, $0.line) == (.replace, edit.file, edit.line) }
            if !isSuperseded, !kept.contains(edit) { kept.insert(edit, at: 0) }
        }
    }
}
