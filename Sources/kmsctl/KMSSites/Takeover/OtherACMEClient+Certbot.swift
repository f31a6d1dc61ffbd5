// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSChains
import KMSNginx

extension OtherACMEClient {
    private static var hookNames: [String] { ["pre_hook", "deploy_hook", "renew_hook", "post_hook"] }

    /// A client for each renewal file in one of certbot's configuration directories.
    static func certbot(in home: String, root: String, _ jobs: [ScheduledJob]) -> [OtherACMEClient] {
        let files = NginxConfiguration.expand(home + "/renewal/*.conf")
        guard !files.isEmpty else { return [] }
        let userFile = (Environment.value("HOME") ?? "/root") + "/.config/letsencrypt/cli.ini"
        var defaults: [String: String] = [:]
        var sharedHooks: [Hook] = []
        for file in [root + "/etc/letsencrypt/cli.ini", home + "/cli.ini", root + userFile].map(\.realPath).unique {
            let values = Dictionary(settings(in: file).map { ($0.replacing("-", with: "_"), $1) }) { first, _ in first }
            defaults.merge(values) { _, later in later }
            sharedHooks += hooks(hookNames, in: values, of: file)
        }
        for stage in ["pre", "deploy", "post"] {
            let scripts = NginxConfiguration.expand("\(home)/renewal-hooks/\(stage)/*")
            sharedHooks += scripts.filter { !$0.hasSuffix("~") && Subprocess.isProgram($0) }.map(Hook.init(script:))
        }
        sharedHooks += jobs.filter { $0.client == .certbot }.flatMap(\.hooks)
        return files.compactMap { certbot($0, home: home, defaults: defaults, sharedHooks) }
    }

    private static func certbot(_ file: String, home: String, defaults: [String: String], _ sharedHooks: [Hook])
        -> OtherACMEClient?
    {
        let own = settings(in: file)
        guard let keyFile = own["privkey"] else { return nil }
        // For a renewal, cli.ini takes precedence. certbot writes "None" for a setting without a value.
        let values = own.merging(defaults) { _, common in common }.filter { $0.value != "None" }
        var client = OtherACMEClient(
            name: "certbot", file: file, directories: [home], keyFile: keyFile,
            paths: ["cert", "privkey", "fullchain"].compactMap { own[$0] })
        let server = own["server"] ?? LegoOptions.letsEncrypt
        client.server = server
        client.accountKeyFile = values["account"].map {
            "\(home)/accounts/\(server.trimmingPrefix("https://"))/\($0)/private_key.json"
        }
        client.preferences.preferredChain = values["preferred_chain"]
        client.preferences.profile = values["required_profile"]
        client.preferences.preferredProfile = values["preferred_profile"]
        client.usesWebroot = values["authenticator"] == "webroot"
        client.challenge = certbotChallenge(values, in: file)
        client.hooks = hooks(hookNames, in: own.filter { $0.value != "None" }, of: file) + sharedHooks
        if values["must_staple"]?.lowercased() == "true" { client.unsupportedSettings.append("must_staple") }
        if let installer = values["installer"], !["nginx", "null"].contains(installer) {
            client.unsupportedSettings.append("the installer \(installer)")
        }
        return client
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
        default: return .other
        }
    }

    /// lego takes only one webroot. With several, NGINX answers for all names.
    static func challenge(webroots: [String]) -> Challenge {
        guard let first = webroots.first, first.hasPrefix("/"), webroots.allSatisfy({ $0 == first }) else {
            return .http(port: nil)
        }
        return .webroot(first)
    }

    static func hooks(_ names: [String], in values: [String: String], of file: String) -> [Hook] {
        names.compactMap { name in values[name].map { Hook(command: $0, place: "\(name) in \(file)") } }
    }
}
