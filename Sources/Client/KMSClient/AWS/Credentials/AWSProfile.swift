internal import Glibc
internal import KMSSupport

/// The two files that AWS's tools share: `~/.aws/credentials` and `~/.aws/config`, or what `AWS_SHARED_CREDENTIALS_FILE`
/// and `AWS_CONFIG_FILE` name.
struct AWSProfiles {
    let credentials: AWSSharedFile?
    let config: AWSSharedFile?
    private let hasCredentials: Bool

    init(_ scope: ConfigurationScope) throws(ConfigurationError) {
        hasCredentials = scope.hasCredentials
        credentials =
            scope.hasCredentials ? try AWSProfiles.file("credentials", "AWS_SHARED_CREDENTIALS_FILE", scope) : nil
        config = try AWSProfiles.file("config", "AWS_CONFIG_FILE", scope)
    }

    private static func file(
        _ name: String, _ variable: String, _ scope: ConfigurationScope
    ) throws(ConfigurationError) -> AWSSharedFile? {
        let home = scope.environment("HOME")
        guard var path = scope.environment(variable) else {
            if let home { return try AWSSharedFile(path: "\(home)/.aws/\(name)", isNamed: false) }
            // botocore reads this file. For a service that would replace the machine's role with root's credentials.
            if let unread = accountHome.map({ "\($0)/.aws/\(name)" }), GivenFile.exists(unread) {
                Log.warning("HOME is not set, so \(unread) is ignored; set \(variable) to that file, or to /dev/null")
            }
            return nil
        }
        if path.hasPrefix("~/"), let home { path = home + path.dropFirst() }
        // A missing file is no error, so the machine's role would silently replace these credentials.
        guard !Redaction.isMisplacedSecret(path) else {
            throw ConfigurationError("\(variable): cannot read \(Redaction.hiddenPath)", .unreadable)
        }
        guard GivenFile.exists(path) || !(path.hasPrefix("~") || path.contains("$")) else {
            throw ConfigurationError("\(variable): the module cannot expand \(path); write the absolute path")
        }
        return try AWSSharedFile(path: path, isNamed: true)
    }

    /// The home directory in the user database.
    private static var accountHome: String? {
        withUnsafeTemporaryAllocation(of: CChar.self, capacity: 4096) { buffer -> String? in
            var entry = passwd()
            var found: UnsafeMutablePointer<passwd>?
            guard let start = buffer.baseAddress, getpwuid_r(getuid(), &entry, start, buffer.count, &found) == 0,
                found != nil, let home = entry.pw_dir
            else { return nil }
            return String(cString: home)
        }
    }

    /// The profile `default` need not exist.
    ///
    /// - Parameter error: creates the error for a profile that does not exist.
    func profile(_ name: String, error: (String) -> ConfigurationError) throws(ConfigurationError) -> AWSProfile {
        let places = [
            (credentials, credentials?[name], name),
            (config, config?.section("profile", name), name == "default" ? name : "profile " + name),
        ]
        var parts: [AWSProfile.Part] = []
        for case (let file?, let section, let header) in places {
            if let section {
                parts.append(try AWSProfile.Part(section, in: file))
            } else if let similar = file.section(resembling: header) {
                throw ConfigurationError("\(similar.origin): AWS's tools ignore this section; write [\(header)]")
            }
        }
        guard !parts.isEmpty || name == "default" || !hasCredentials else {
            throw error("there is no profile \"\(name)\" in \(searched)\(hint(for: name))")
        }
        return AWSProfile(name: name, credentials: credentials?.path, parts: parts, files: self)
    }
}

/// One profile. A setting of the credentials file takes precedence over that of the config file.
struct AWSProfile {
    /// The profile's section in one file.
    struct Part {
        let path: String
        let settings: [String: AWSSharedFile.Setting]

        fileprivate init(_ section: AWSSharedFile.Section, in file: AWSSharedFile) throws(ConfigurationError) {
            guard !file.isWorldReadable || section.settings["aws_secret_access_key"] == nil else {
                throw ConfigurationError(
                    "\(file.path): every user of this machine can read the secret access key; chmod 600 it (Kubernetes: defaultMode: 0440)",
                    .permission
                )
            }
            if let line = section.settings.values.compactMap(\.continuation).min() {
                throw ConfigurationError(
                    "\(line): this line is indented, so AWS's tools append it to the value above; align the keys")
            }
            path = file.path
            settings = section.settings
        }

        subscript(key: String) -> String? { settings[key].flatMap { $0.value.isEmpty ? nil : $0.value } }
    }

    let name: String
    /// The path of the credentials file.
    let credentials: String?
    let parts: [Part]
    let files: AWSProfiles

    /// For messages.
    var origin: String { "profile \"\(name)\" in \(parts.map(\.path).joined(separator: " and "))" }

    /// The setting, even if its value is empty.
    func setting(_ key: String) -> AWSSharedFile.Setting? { parts.compactMap { $0.settings[key] }.first }

    subscript(key: String) -> String? { setting(key).flatMap { $0.value.isEmpty ? nil : $0.value } }

    /// An option that can also be set by the variable `AWS_` + key in capitals, which takes precedence.
    func option(_ key: String, _ scope: ConfigurationScope) -> AWSSharedFile.Setting? {
        let variable = "AWS_" + key.uppercased()
        if let value = scope.environment(variable) { return AWSSharedFile.Setting(value: value, origin: variable) }
        return self[key] == nil ? nil : setting(key)
    }

    /// An option that is `true` or `false`.
    func isOn(_ key: String, _ scope: ConfigurationScope) throws(ConfigurationError) -> Bool {
        guard let option = option(key, scope) else { return false }
        guard let isOn = Bool(option.value.lowercased()) else {
            throw ConfigurationError("\(option.origin): \(key) must be true or false, not \"\(option.value)\"")
        }
        return isOn
    }
}
