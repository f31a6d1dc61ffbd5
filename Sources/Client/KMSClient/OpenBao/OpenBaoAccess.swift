// SPDX-License-Identifier: Apache-2.0
internal import KMSModel
internal import KMSTransport

/// The names, roles and policies of one web server or renewer.
///
/// A group is a Transit mount, because a policy cannot combine a prefix of key names with `/import`. Each holder has an
/// AppRole mount of its own, because deleting a role leaves its tokens valid, and disabling a mount revokes them.
struct OpenBaoAccess {
    let holder: RoleHolder

    init(_ holder: RoleHolder) { self.holder = holder }

    /// Returns nil unless kmsctl has created this auth mount.
    init?(authMount: String, description: String) {
        for kind in RoleHolder.Kind.allCases {
            let prefix: String = Self.description(of: kind, group: "")
            guard description.hasPrefix(prefix) else { continue }
            let group: String = String(description.dropFirst(prefix.count))
            let name: String = kind == .renewer ? group : String(authMount.trimmingPrefix("kms-server-"))
            self.init(RoleHolder(kind, name: name, group: group))
            if self.authMount == authMount, OpenBaoSettings.isGroupName(group) { return }
        }
        return nil
    }

    /// Returns nil unless a holder of the group would have this auth mount.
    init?(authMount: String, group: String) {
        let kind: RoleHolder.Kind = authMount.hasPrefix("kms-renewer-") ? .renewer : .server
        self.init(authMount: authMount, description: Self.description(of: kind, group: group))
    }

    static var reportMount: String { "kms-reports" }
    static var reportDescription: String { "Created by kmsctl for the reports of web servers and renewers" }

    static func reportFolder(ofGroup group: String) -> String { reportMount + "/" + flat(group) }

    static func snapshotPath(ofGroup group: String) -> String { reportFolder(ofGroup: group) + "/snapshot" }

    var reportPath: String { Self.reportFolder(ofGroup: holder.group) + "/" + authMount }

    static var groupDescription: String { "Created by kmsctl for the keys of a group of web servers" }

    static var authorityDescription: String { "Created by kmsctl for the key of a CA" }
    private static var authorityComment: String { " # a CA" }

    /// What a renewer needs to issue certificates.
    static func rules(ofAuthority name: String) -> [String] {
        let mount = KeyGroup.authorityPrefix + name
        return [rule("\(mount)/keys/\(name)", "read"), rule("\(mount)/sign/\(name)", "update")].map {
            $0 + authorityComment
        }
    }

    static func authorityRules(in policy: String) -> [String] {
        policy.split(separator: "\n").filter { $0.hasSuffix(authorityComment) }.map(String.init)
    }

    var authMount: String { "kms-\(holder.kind.rawValue)-\(flatName)" }
    var authDescription: String { Self.description(of: holder.kind, group: holder.group) }
    /// The first line of its policies.
    var marker: String { "# kmsctl wrote this policy for auth/\(authMount), and overwrites it.\n" }

    private var flatName: String { Self.flat(holder.name) }

    private static func flat(_ name: String) -> String { String(name.map { $0 == "/" ? "." : $0 }) }

    private static func description(of kind: RoleHolder.Kind, group: String) -> String {
        "Created by kmsctl for a \(kind.rawValue) of the group \(group)"
    }

    func rolePath(_ role: Role) -> String { "auth/\(authMount)/role/\(role.rawValue)" }

    /// The servers convert the name of a policy to lower case.
    func policyName(_ role: Role) -> String { (role == .setup ? "kms-setup-\(flatName)" : authMount).lowercased() }

    /// A stolen server file gives a setup token that outlives the role, so that token is short-lived.
    func roleFields(_ role: Role) -> [(name: String, value: String)] {
        let lifetime: [(name: String, value: String)] =
            role == .setup ? [("token_ttl", "5m"), ("token_max_ttl", "5m")] : [("token_ttl", "1h")]
        return [("token_policies", policyName(role)), ("token_no_default_policy", "true"), ("token_type", "service")]
            + lifetime
    }

    func policy(_ role: Role) -> String {
        let keys: String = holder.group + "/keys"
        var rules: [String] = [Self.rule(keys, "list")]
        switch role {
        case .signing:
            rules += [Self.rule("\(keys)/+", "read"), Self.rule("\(holder.group)/sign/+", "update")]
            rules.append(Self.rule(Self.snapshotPath(ofGroup: holder.group), "read"))
        case .setup:
            rules += [
                Self.rule("\(keys)/+", "read"),
                Self.rule("\(holder.group)/wrapping_key", "read"),
                Self.rule("\(keys)/+/import", "update"),
                Self.rule("\(keys)/+/set-certificate", "create", "update"),
                // The chain of this key names the ACME account that the web servers trust.
                Self.rule("\(keys)/kms-renewer/*", "deny"),
                Self.rule("sys/capabilities-self", "update"),
                Self.rule(rolePath(.setup), "delete"),
            ]
        case .renewal:
            // Other parameters would make a key exportable or deletable.
            rules += [
                Self.rule("\(keys)/+", "create", "read", "update", parameter: "type"),
                Self.rule("\(keys)/+/config", "update", parameter: "min_encryption_version"),
                Self.rule("\(keys)/+/rotate", "update"),
                Self.rule("\(keys)/+/set-certificate", "create", "update"),
                Self.rule("\(holder.group)/sign/+", "update"),
                Self.rule(Self.reportFolder(ofGroup: holder.group) + "/*", "read", "list"),
            ]
        }
        if role != .setup { rules.append(Self.rule(reportPath + "/*", "create", "read", "update", "delete", "list")) }
        rules += [
            Self.rule("auth/token/lookup-self", "read"), Self.rule("auth/token/renew-self", "update"),
            Self.rule("auth/token/revoke-self", "update"),
        ]
        return rules.map { $0 + "\n" }.joined()
    }

    private static func rule(_ path: String, _ capabilities: String..., parameter: String? = nil) -> String {
        let list: String = "capabilities = [\(capabilities.map { "\"\($0)\"" }.joined(separator: ", "))]"
        guard let parameter else { return "path \"\(path)\" { \(list) }" }
        return "path \"\(path)\" {\n  \(list)\n  allowed_parameters = { \"\(parameter)\" = [] }\n}"
    }

    func settings(namespace: String?) -> [String: String] {
        var settings: [String: String] = [
            "backend": OpenBao.name, "mount": holder.group, "auth": "approle", "auth_mount": authMount,
        ]
        settings["namespace"] = namespace
        return settings
    }
}

extension OpenBao {
    static func accessDocuments(server: String, group: String, _ slot: Configuration.Slot) -> [AccessDocument] {
        let access: OpenBaoAccess = OpenBaoAccess(RoleHolder(.server, name: server, group: group))
        var commands: [String] = [
            "bao secrets enable -path=\(group) transit", "bao auth enable -path=\(access.authMount) approle",
        ]
        for role in access.holder.roles {
            let policy: String = access.policyName(role)
            let path: String = access.rolePath(role)
            let fields: String = access.roleFields(role).map { "\($0.name)=\($0.value)" }.joined(separator: " ")
            let file: String = role == .setup ? "setup-key" : "api-key"
            commands += [
                "bao policy write \(policy) \(policy).hcl",
                "bao write \(path) \(fields)" + (role == .setup ? " secret_id_ttl=24h" : ""),
                "echo \"$(bao read -field=role_id \(path)/role-id):$(bao write -f -field=secret_id \(path)/secret-id)\" >\(file)",
            ]
        }
        commands += [
            "bao secrets list | grep -q '^\(OpenBaoAccess.reportMount)/' ||",
            "    bao secrets enable -path=\(OpenBaoAccess.reportMount) -description='\(OpenBaoAccess.reportDescription)' kv",
            "bao write \(access.reportPath) since=\"$(date +%s)\"",
        ]
        var settings: [String: String] = access.settings(namespace: slot[OpenBaoSettings.self].namespace)
        settings["backend"] = nil
        settings["ca_certs_file"] = slot.tls.authorities == nil ? nil : "/etc/kms-pkcs11/ca.pem"
        settings["api_key"] = "file:/etc/kms-pkcs11/api-key"
        return policyDocuments(of: access) + [
            AccessDocument(
                name: "roles.sh",
                purpose: "Run it beside the policies. Omit its first bao command if the mount exists.",
                content: (["umask 077"] + commands).map { $0 + "\n" }.joined()),
            AccessDocument.slot(
                like: slot, defaultEndpoint: nil, settings: settings.sorted(by: <).map { ($0.key, $0.value) },
                note: "Add the other nodes, api-key and the CA."
                    + " Then run `kmsctl nginx adopt --api-key-file setup-key`."),
        ]
    }

    fileprivate static func policyDocuments(of access: OpenBaoAccess) -> [AccessDocument] {
        access.holder.roles.map { role in
            AccessDocument(
                name: access.policyName(role) + ".hcl", purpose: "The policy of the role \(role.rawValue).",
                content: access.policy(role))
        }
    }
}

extension Configuration.Slot {
    /// What `kmsctl renewer setup --print` shows; empty if the slot's KMS has no policies that kmsctl writes.
    package var renewerDocuments: [AccessDocument] {
        group.map { OpenBao.policyDocuments(of: OpenBaoAccess(RoleHolder(.renewer, name: $0, group: $0))) } ?? []
    }
}
