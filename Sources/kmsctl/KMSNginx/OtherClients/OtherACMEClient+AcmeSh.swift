// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSChains
import KMSSupport

extension OtherACMEClient {
    /// How the settings begin that this file reads, that belong to a hook, or that only record the last order.
    private static var acmeShSettings: [String] {
        [
            "Le_Domain", "Le_Alt", "Le_API", "Le_Keylength", "Le_Preferred_Chain", "Le_Certificate_Profile",
            "Le_Webroot",
            "Le_HTTPPort", "Le_TLSPort", "Le_LocalAddress", "Le_DNSSleep", "Le_Real", "Le_PreHook", "Le_RenewHook",
            "Le_ReloadCmd", "Le_PostHook", "Le_Deploy", "SAVED_", "Le_Link", "Le_OrderFinalize", "Le_Vlist",
            "Le_CertCreateTime", "Le_NextRenewTime", "Le_InstallCertSuccessTime",
        ]
    }

    static func isAcmeShHome(_ directory: String) -> Bool { owner(of: directory + "/account.conf") != nil }

    /// A client for each certificate of one of acme.sh's homes.
    static func acmeSh(in home: String, _ jobs: [ScheduledJob]) -> [OtherACMEClient] {
        let accountFile = home + "/account.conf"
        let account = settings(in: accountFile)
        let directories = [home, account["CERT_HOME"]].compactMap(\.self).unique
        var sharedHooks = jobs.filter { $0.client == .acmeSh }.flatMap(\.hooks)
        sharedHooks += account["NOTIFY_HOOK"].map { [Hook(plugin: $0, place: "NOTIFY_HOOK in \(accountFile)")] } ?? []
        return directories.flatMap { NginxConfiguration.expand($0 + "/*.*/*.conf") }.compactMap { file in
            let values = settings(in: file).mapValues(decoded)
            guard values["Le_Domain"] != nil else { return nil }
            let stem = String(file.dropLast("conf".count))
            let own = [stem + "cer", stem + "key", Path.parent(of: file) + "/fullchain.cer"]
            let installed = ["Le_RealCertPath", "Le_RealKeyPath", "Le_RealFullChainPath"].compactMap { values[$0] }
            var client = OtherACMEClient(
                name: "acme.sh", file: file, directories: directories, keyFile: stem + "key", paths: own + installed)
            client.server = values["Le_API"]
            client.accountKeyFile = client.server.flatMap { acmeShAccountKey(at: $0, in: home) }
            client.preferences.preferredChain = values["Le_Preferred_Chain"]
            client.preferences.profile = values["Le_Certificate_Profile"]
            // acme.sh stores its default too.
            if !["", "ec-256"].contains(values["Le_Keylength"] ?? "") { client.preferences.keepsKeyType = true }
            client.challenge = acmeShChallenge(values)
            client.usesWebroot = (values["Le_Webroot"] ?? "").split(separator: ",").contains {
                $0.hasPrefix("/") || $0 == "stateless"
            }
            client.hooks = hooks(["Le_PreHook", "Le_RenewHook", "Le_ReloadCmd", "Le_PostHook"], in: values, of: file)
            client.hooks += values["Le_DeployHook"].map { [Hook(plugin: $0, place: "Le_DeployHook in \(file)")] } ?? []
            client.hooks += sharedHooks
            let unknown = values.keys.filter { name in !acmeShSettings.contains(where: name.hasPrefix) }
            client.unsupportedSettings = unknown.sorted().map { "\($0) in \(file)" }
            return client
        }
    }

    /// The directory's name has the CA's host without its port. Since version 3, it also has the URL's path.
    private static func acmeShAccountKey(at server: String, in home: String) -> String? {
        let address = server.trimmingPrefix("https://")
        let host = address.prefix { $0 != ":" && $0 != "/" }
        let path = address.drop { $0 != "/" }
        return ["\(home)/ca/\(host)\(path)/account.key", "\(home)/ca/\(host)/account.key"].first(
            where: PrivateFile.exists)
    }

    private static func acmeShChallenge(_ values: [String: String]) -> Challenge {
        let modes = (values["Le_Webroot"] ?? "").split(separator: ",").map(String.init)
        if modes.contains(where: { $0.hasPrefix("dns") || $0 == "alpn" }) { return .other }
        return modes == ["no"] ? .http(port: values["Le_HTTPPort"].flatMap(UInt16.init)) : challenge(webroots: modes)
    }

    private static func decoded(_ value: String) -> String {
        let marker = "__ACME_BASE64__START_"
        guard value.hasPrefix(marker),
            let bytes = Data(base64Encoded: String(value.trimmingPrefix(marker).prefix { $0 != "_" }))
        else { return value }
        return String(decoding: bytes, as: UTF8.self)
    }
}
