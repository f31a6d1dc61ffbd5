// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSChains
import KMSRenewal

extension OtherACMEClient {
    private typealias Settings = (file: String, values: [String: String])

    private static var hookNames: [String] {
        ["pre_hook", "deploy_hook", "renew_hook", "post_hook", "manual_auth_hook", "manual_cleanup_hook"]
    }

    /// The settings that this file reads, and those without an effect on a renewal's result.
    private static let certbotSettings: Set<String> = Set(
        hookNames + [
            "server", "account", "preferred_chain", "required_profile", "preferred_profile", "reuse_key",
            "authenticator",
            "pref_challs", "preferred_challenges", "http01_port", "http_01_port", "http01_address", "http_01_address",
            "webroot", "webroot_path", "standalone", "nginx", "manual", "key_type", "elliptic_curve", "rsa_key_size",
            "version", "archive_dir", "cert", "privkey", "chain", "fullchain", "ari_retry_after", "config_dir",
            "logs_dir",
            "work_dir", "user_agent", "email", "agree_tos", "no_eff_email", "eff_email",
            "register_unsafely_without_email",
            "non_interactive", "noninteractive", "text", "quiet", "verbose", "max_log_backups", "preconfigured_renewal",
            "no_self_upgrade", "no_random_sleep_on_renew", "keep_until_expiring", "expand", "redirect", "no_redirect",
            "hsts", "uir", "staple_ocsp", "manual_public_ip_logging_ok",
        ])

    /// The values with which a setting changes nothing.
    private static var certbotDefaults: [String: [String]] {
        [
            "autorenew": ["true"], "must_staple": ["false"], "allow_subset_of_names": ["false"],
            "installer": ["nginx", "null"],
        ]
    }

    /// A client for each renewal file in one of certbot's configuration directories.
    static func certbot(in home: String, root: String, _ jobs: [ScheduledJob]) -> [OtherACMEClient] {
        let files = NginxConfiguration.expand(home + "/renewal/*.conf")
        guard !files.isEmpty else { return [] }
        let userFile = (Environment.value("HOME") ?? "/root") + "/.config/letsencrypt/cli.ini"
        let common: [Settings] = [root + "/etc/letsencrypt/cli.ini", home + "/cli.ini", root + userFile].map(\.realPath)
            .unique.map { ($0, commandLineSettings(in: $0)) }
        var sharedHooks = common.flatMap { hooks(hookNames, in: $0.values, of: $0.file) }
        for stage in ["pre", "deploy", "post"] {
            let scripts = NginxConfiguration.expand("\(home)/renewal-hooks/\(stage)/*")
            sharedHooks += scripts.filter { !$0.hasSuffix("~") && Subprocess.isProgram($0) }.map(Hook.init(script:))
        }
        sharedHooks += jobs.filter { $0.client == .certbot }.flatMap(\.hooks)
        return files.compactMap { certbot($0, home: home, common: common, sharedHooks) }
    }

    /// cli.ini has certbot's options: a name alone, or with its value after "=", ":" or a space.
    private static func commandLineSettings(in file: String) -> [String: String] {
        let options = lines(of: file).filter { $0.first.map { !"#;[".contains($0) } == true }.map { line in
            let name = line.prefix { !"=:".contains($0) && !$0.isWhitespace }
            let value = line.dropFirst(name.count).drop { "=:".contains($0) || $0.isWhitespace }
            return "\(name.trimmingPrefix("--").replacing("-", with: "_"))=\(value.isEmpty ? "true" : value)"
        }
        return settings(inLines: options)
    }

    private static func certbot(_ file: String, home: String, common: [Settings], _ sharedHooks: [Hook])
        -> OtherACMEClient?
    {
        let own = settings(in: file)
        guard let keyFile = own["privkey"] else { return nil }
        // For a renewal, cli.ini takes precedence. certbot writes "None" for a setting without a value.
        let values = common.reduce(own) { $0.merging($1.values) { _, later in later } }.filter { $0.value != "None" }
        var client = OtherACMEClient(
            name: "certbot", file: file, directories: [home], keyFile: keyFile,
            paths: ["cert", "privkey", "fullchain"].compactMap { own[$0] })
        let server = own["server"] ?? LegoOptions.letsEncrypt
        client.server = server
        client.archive = own["archive_dir"].map { $0 + "/cert*.pem" }
        client.accountKeyFile = values["account"].map {
            "\(home)/accounts/\(server.trimmingPrefix("https://"))/\($0)/private_key.json"
        }
        client.preferences.preferredChain = values["preferred_chain"]
        client.preferences.profile = values["required_profile"]
        client.preferences.preferredProfile = values["preferred_profile"]
        // certbot stores the key's family in any case, and its size only if that was chosen.
        if values[values["key_type"] == "ecdsa" ? "elliptic_curve" : "rsa_key_size"] != nil {
            client.preferences.keepsKeyType = true
        }
        client.usesWebroot = values["authenticator"] == "webroot"
        client.challenge = certbotChallenge(values, in: file)
        client.hooks = hooks(hookNames, in: own.filter { $0.value != "None" }, of: file) + sharedHooks
        client.keepsKey = ["true", "yes", "on", "1"].contains(values["reuse_key"]?.lowercased())
        client.isAutomatic = own["autorenew"]?.lowercased() != "false"
        let plugin = values["authenticator"] ?? ""
        client.unsupportedSettings = ([(file, own)] + common).flatMap { unsupported($0, authenticator: plugin) }
        if !["nginx", "apache", "standalone", "webroot", "manual"].contains(plugin), !plugin.contains("dns") {
            client.unsupportedSettings.append("authenticator = \(plugin) in \(file)")
        }
        return client
    }

    private static func unsupported(_ settings: Settings, authenticator: String) -> [String] {
        // kmsctl's own challenges replace the plugin with its options. The webroot's map has a line for each domain.
        let plugins = ["nginx_", authenticator.replacing("-", with: "_")].filter { !$0.isEmpty }
        return settings.values.sorted { $0.key < $1.key }.compactMap { name, value in
            guard value != "None", !certbotSettings.contains(name), !plugins.contains(where: name.hasPrefix),
                !name.contains(".")
            else { return nil }
            guard let harmless = certbotDefaults[name] else { return "\(name) in \(settings.file)" }
            return harmless.contains(value.lowercased()) ? nil : "\(name) = \(value) in \(settings.file)"
        }
    }

    private static func certbotChallenge(_ values: [String: String], in file: String) -> Challenge {
        switch values["authenticator"] {
        case "nginx", "standalone": return .http(port: values["http01_port"].flatMap(UInt16.init))
        case "webroot":
            let map = lines(of: file).drop { !$0.hasPrefix("[[webroot_map]]") }.dropFirst().prefix {
                !$0.hasPrefix("[")
            }
            let mapped = map.compactMap { values[String($0.prefix { $0 != "=" && !$0.isWhitespace })] }
            let listed = (values["webroot_path"] ?? "").split(separator: ",").map { String($0.trimmingPrefix(" ")) }
            return challenge(webroots: mapped.isEmpty ? listed : mapped)
        case "apache": return .http(port: nil)
        case let plugin:
            // The manual plugin has both types, and prefers HTTP.
            let usual = plugin == "manual" ? "http" : "dns"
            let preferred = values["preferred_challenges"] ?? values["pref_challs"] ?? usual
            return preferred.hasPrefix("http") && plugin?.contains("dns") != true ? .http(port: nil) : .other
        }
    }

    /// lego takes only one webroot. With several, NGINX answers for all names.
    package static func challenge(webroots: [String]) -> Challenge {
        guard let first = webroots.first, first.hasPrefix("/"), webroots.allSatisfy({ $0 == first }) else {
            return .http(port: nil)
        }
        return .webroot(first)
    }

    package static func hooks(_ names: [String], in values: [String: String], of file: String) -> [Hook] {
        names.compactMap { name in values[name].map { Hook(command: $0, place: "\(name) in \(file)") } }
    }
}
