// SPDX-License-Identifier: Apache-2.0

internal import KMSSupport

// Explains why a profile is missing or has no credentials. No text quotes a setting, which may hold a secret.
extension AWSProfiles {
    /// The files that were searched.
    var searched: String {
        let files = [credentials, config].compactMap(\.self)
        guard !files.isEmpty else { return "any file, because neither HOME nor AWS_CONFIG_FILE is set" }
        return files.map { Redaction.path($0.path) + ($0.absence.map { " (\($0))" } ?? "") }.joined(separator: " and ")
    }

    /// Sections and lines that seem to be meant for the profile, and that AWS's tools ignore.
    func mistakes(of name: String) -> [String] {
        let inConfig = name == "default" ? name : "profile " + name
        var found: [String] = []
        for case (let file?, let header, let kind) in [
            (credentials, name, "credentials"), (config, inConfig, "config"),
        ] {
            let own = kind == "config" ? file.section("profile", name) : file[name]
            let spellings = [name.lowercased(), "profile " + name.lowercased()]
            for section in file.sections where spellings.contains(section.words.lowercased()) {
                if own == nil {
                    found.append(
                        "\(section.origin): [\(section.header)] is ignored; in the \(kind) file, write [\(header)]")
                }
                if let line = section.settings.filter({ AWSSharedFile.isShell($0.key) }).map(\.value.origin).min() {
                    found.append("\(line): \(AWSSharedFile.shellAdvice)")
                }
            }
        }
        return found
    }

    /// `mistakes`, as the end of a message.
    func hint(for name: String) -> String { mistakes(of: name).map { "; " + $0 }.joined() }

    /// The names of the profiles that have access keys or a role.
    fileprivate var namesWithCredentials: [String] {
        func headers(_ file: AWSSharedFile?) -> [String] {
            (file?.sections ?? []).filter { $0.settings["aws_access_key_id"] != nil || $0.settings["role_arn"] != nil }
                .map(\.words)
        }
        let prefix = "profile "
        let inConfig = headers(config).filter { $0 == "default" || $0.hasPrefix(prefix) }
        let names = (headers(credentials) + inConfig).map { $0.hasPrefix(prefix) ? String($0.dropFirst(8)) : $0 }
        return Set(names).sorted()
    }
}

extension AWSProfile {
    /// Why a slot with this profile has no credentials, and what helps.
    ///
    /// - Parameter entry: the setting or variable that names the profile.
    func missingCredential(
        namedBy entry: ConfigurationEntry?, _ scope: ConfigurationScope
    ) -> (cause: String, remedy: String) {
        let naming = entry.map { "selected by \($0.origin)" } ?? "used because neither profile nor AWS_PROFILE is set"
        let cause = "profile \"\(name)\", \(naming), has no aws_access_key_id or role_arn in \(files.searched)"
        let hint = files.hint(for: name)
        if !hint.isEmpty { return (cause + hint, "Correct the file.") }
        if let entry, !entry.isVariable,
            let variable = ["AWS_ACCESS_KEY_ID", "AWS_ROLE_ARN"].first(where: { scope.environment($0) != nil })
        {
            return (
                cause + "; the profile setting takes precedence over \(variable)",
                "Remove profile to use the variables."
            )
        }
        let others = files.namesWithCredentials.filter { $0 != name }.prefix(5).map { "\"\($0.prefix(60))\"" }
        guard others.isEmpty else {
            return (
                cause + "; other profiles have credentials: " + others.joined(separator: ", "),
                "Choose one with profile in the configuration, or with AWS_PROFILE."
            )
        }
        let variables = entry?.isVariable == false ? "" : " set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY,"
        return (cause, "Add access keys to the profile,\(variables) or give the machine a role.")
    }
}
