// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FoundationEssentials

/// The options after `--`, in the spelling of lego 4 or 5.
package struct LegoOptions {
    private struct Option {
        /// Without dashes. It is empty for another word, such as `run`.
        var name: String
        var value: String?
        var words: [String]
    }

    private var options: [Option] = []
    /// The environment of the renewal; nil for this process's.
    package var variables: [String: String]?
    /// The `id` of the `ACMEAccount` to use at this server.
    package var importedAccount: String?
    /// Whether no other account would work, because the web servers answer challenges only for the imported one.
    var requiresImportedAccount: Bool = false
    /// A profile that is omitted if lego or the CA lacks it.
    package var preferredProfile: String?

    package static var letsEncrypt: String { "https://acme-v02.api.letsencrypt.org/directory" }
    private static var letsEncryptStaging: String { "https://acme-staging-v02.api.letsencrypt.org/directory" }

    private static let renamed: [(v4: String, v5: String)] = [
        ("http.port", "http.address"), ("tls.port", "tls.address"), ("kid", "eab.kid"), ("hmac", "eab.hmac"),
        ("run-hook", "deploy-hook"), ("run-hook-timeout", "deploy-hook-timeout"), ("dns-timeout", "dns.timeout"),
        ("dns.propagation-wait", "dns.propagation.wait"),
        ("dns.propagation-disable-ans", "dns.propagation.disable-ans"),
        ("dns.disable-cp", "dns.propagation.disable-ans"), ("pfx.pass", "pfx.password"),
    ]

    /// lego 4 takes these after `run`, and all others before it.
    private static let ofRun: Set<String> = [
        "no-bundle", "must-staple", "not-before", "not-after", "preferred-chain", "profile",
        "always-deactivate-authorizations", "run-hook", "run-hook-timeout",
    ]

    private static let ofAccount: Set<String> = [
        "server", "s", "email", "m", "account-id", "key-type", "k", "eab", "kid", "hmac", "eab.kid", "eab.hmac",
        "http-timeout", "tls-skip-verify", "user-agent",
    ]

    package init(_ words: [String], variables: [String: String]? = nil) throws {
        self.variables = variables
        let own = [
            "renew", "--new-key", "--force", "--domain", "--metrics-file", "--dry-run", "--allow-downgrade", "--serial",
            "--previous", "--reason", "--yes", "--state", "--chain-file",
        ]
        if let word = words.first(where: own.contains) {
            throw ValidationError("\(word) belongs to kmsctl, so it must come before the --.")
        }
        var rest = words[...]
        while let word = rest.popFirst() {
            let parts = word.drop { $0 == "-" }.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                .map(String.init)
            var option = Option(
                name: word.hasPrefix("-") ? parts[0] : "", value: parts.dropFirst().first, words: [word])
            // A base64url value can start with a dash.
            let isEncoded = option.name.hasSuffix("hmac") || option.name.hasSuffix("kid")
            if !option.name.isEmpty, option.value == nil, let next = rest.first,
                isEncoded || !(next.hasPrefix("-") || next == "run")
            {
                (option.value, option.words) = (rest.removeFirst(), [word, next])
            }
            guard !["path", "csr", "c", "domains", "d"].contains(option.name) else {
                throw ValidationError("Omit lego's option \(word). Use --domain and --state before the -- instead.")
            }
            options.append(option)
        }
        // lego 4 knows no short names, and 4.9 ignores the variable.
        if let given = value(of: "server", "s") ?? variable("LEGO_SERVER") {
            set(
                server: ["letsencrypt": Self.letsEncrypt, "letsencrypt-staging": Self.letsEncryptStaging][given]
                    ?? given)
        }
    }

    package var words: [String] { options.flatMap(\.words) }

    package var server: String { value(of: "server") ?? Self.letsEncrypt }

    /// Whether lego would answer a challenge on this machine.
    package var servesChallenge: Bool {
        options.contains { ["http", "tls"].contains($0.name) || $0.name.hasPrefix("http.") }
    }

    package var choosesChallenge: Bool { has("dns", "dns-persist", "http", "tls") }

    package var hasHook: Bool { options.contains { $0.name.hasSuffix("-hook") } }

    package var provider: String? { value(of: "dns") }

    package var email: String? { value(of: "email", "m") ?? variable("LEGO_EMAIL") }

    /// The name of lego's folder and key file for the account.
    package var accountName: String {
        value(of: "account-id") ?? variable("LEGO_ACCOUNT_ID") ?? email ?? "noemail@example.com"
    }

    /// Where lego stores the account, below `accounts`; nil for lego 5's short name of a CA.
    var accountFolder: String? {
        guard server.contains("://"), let host = server.split(separator: "/").dropFirst().first else { return nil }
        return String(host.map { $0 == ":" ? "_" : $0 }) + "/" + accountName
    }

    /// The options that the others lack. Only a provider's name is shown, because other values can be secrets.
    func dropped(in others: LegoOptions) -> [String] {
        options.filter { !$0.name.isEmpty }.compactMap { option in
            if option.name == "dns", option.value != others.provider { return "--dns \(option.value ?? "")" }
            return others.has(option.name) ? nil : "--" + option.name
        }
    }

    package func has(_ names: String...) -> Bool { options.contains { names.contains($0.name) } }

    /// Adds `--name=value`, unless the operator has set that option.
    mutating func setDefault(_ name: String, _ value: String?) {
        guard let value, !has(name) else { return }
        // After an explicit `run`, lego 4 would refuse a global option.
        let run = options.firstIndex { $0.words == ["run"] } ?? options.endIndex
        let isRunFirst = options[..<run].allSatisfy { $0.name == "server" }
        options.insert(
            Option(name: name, value: value, words: ["--\(name)=\(value)"]), at: isRunFirst ? options.endIndex : run)
    }

    func mappingValues(_ transform: (_ name: String, _ value: String) -> String) -> LegoOptions {
        var copy = self
        copy.options = options.map { option in
            guard let old = option.value, !old.isEmpty, case let new = transform(option.name, old), new != old else {
                return option
            }
            return Option(name: option.name, value: new, words: ["--\(option.name)=\(new)"])
        }
        return copy
    }

    package var environment: ChildEnvironment {
        let provider = provider ?? value(of: "http.s3-bucket").map { _ in "s3" }
        let all = ChildEnvironment.lego(provider: provider, runsScript: provider == "exec" || hasHook)
        var source = variables ?? ProcessInfo.processInfo.environment
        source["PATH"] = searchPath
        return all.selecting(from: source)
    }

    /// The caller's PATH, with the system's folders as a timer has them. sudo and cron omit /usr/local/bin.
    package var searchPath: String {
        let ofTimer = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"]
        var folders = (variable("PATH") ?? "/usr/bin").split(separator: ":").map(String.init)
        if let first = folders.firstIndex(where: ofTimer.contains) { folders.insert(contentsOf: ofTimer, at: first) }
        return folders.unique.joined(separator: ":")
    }

    /// Returns nil if it is unset or empty.
    package func variable(_ name: String) -> String? {
        guard let variables else { return Environment.value(name) }
        return variables[name].flatMap { $0.isEmpty ? nil : $0 }
    }

    /// A test must neither spend Let's Encrypt's rate limit nor hand its certificate to a hook.
    ///
    /// A test also gives up its validations, or the next one would pass without a challenge.
    package var forDryRun: LegoOptions {
        var copy = self
        copy.options.removeAll { ["run-hook", "deploy-hook"].contains($0.name) }
        copy.setDefault(Lego.deactivationOption, "true")
        if server == Self.letsEncrypt {
            copy.set(server: Self.letsEncryptStaging)
            if !requiresImportedAccount { copy.importedAccount = nil }
        }
        return copy
    }

    /// The same options for a site that needs no DNS challenge.
    var withoutDNS: LegoOptions {
        var copy: LegoOptions = self
        copy.options.removeAll { $0.name == "dns" || $0.name.hasPrefix("dns.") || $0.name.hasPrefix("dns-") }
        return copy
    }

    /// The arguments of `lego run`, with kmsctl's `own`.
    package func run(version: Int, own: [String]) -> [String] {
        let all = spelled(for: version)
        let (before, after) = (all.prefix { $0.words != ["run"] }, all.drop { $0.words != ["run"] }.dropFirst())
        guard version < 5 else { return ["run"] + own + (before + after).flatMap(\.words) }
        // Options after an explicit `run` stay there, unless it comes first as in lego 5.
        let isRunFirst = before.allSatisfy { $0.name == "server" }
        let (sorted, late) = isRunFirst ? (before + after, []) : (before, after)
        let global = sorted.filter { !Self.ofRun.contains($0.name) }.flatMap(\.words)
        return own + global + ["run"] + (sorted.filter { Self.ofRun.contains($0.name) } + late).flatMap(\.words)
    }

    /// Only those that select the CA and the account.
    package func account(version: Int) -> [String] {
        spelled(for: version).filter { Self.ofAccount.contains($0.name) }.flatMap(\.words)
    }

    private func spelled(for version: Int) -> [Option] {
        options.map { option in
            guard let pair = Self.renamed.first(where: { option.name == (version < 5 ? $0.v5 : $0.v4) }) else {
                return option
            }
            let name = version < 5 ? pair.v4 : pair.v5
            return Option(name: name, value: option.value, words: ["--" + name + (option.value.map { "=" + $0 } ?? "")])
        }
    }

    private func value(of names: String...) -> String? { options.last { names.contains($0.name) }?.value }

    private mutating func set(server: String) {
        options.removeAll { ["server", "s"].contains($0.name) }
        options.insert(Option(name: "server", value: server, words: ["--server", server]), at: 0)
    }
}
