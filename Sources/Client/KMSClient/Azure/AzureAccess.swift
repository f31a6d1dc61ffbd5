// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSSupport
internal import KMSTransport

/// The roles of a vault. They are assigned on the whole vault, so they cover its later keys.
extension Azure {
    static var usesCloudIAM: Bool { true }

    static func accessDocuments(server: String, group: String, _ slot: Configuration.Slot) -> [AccessDocument] {
        let vault: AzureRoleCommands = AzureRoleCommands(slot)
        let machine: String = server.filter { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0)) }
        let identity: String =
            "az vm identity assign --name \(machine) --resource-group \"${RESOURCE_GROUP:?}\""
            + " --query systemAssignedIdentity -o tsv"
        let user: String = "az ad signed-in-user show --query id -o tsv"
        return [
            .slot(
                like: slot, defaultEndpoint: nil, settings: [],
                note: "The vault is the group, so --group is not used."),
            AccessDocument(
                name: "web-server.sh",
                purpose: "Run it with RESOURCE_GROUP set. It lets the VM \(server) sign with the vault's keys.",
                content: vault.script(role: "Key Signer", vault.signing, to: identity, type: "ServicePrincipal")),
            AccessDocument(
                name: "administrator.sh",
                purpose: "Run it once. It lets the signed-in user import and replace the vault's keys.",
                content: vault.script(role: "Key Manager", vault.signing + vault.managing, to: user, type: "User")),
        ]
    }

    static func grant(of keys: [GrantedKey], _ slot: Configuration.Slot) -> String {
        let commands: [String] = keys.map { AzureRoleCommands(slot).assignment(ofKey: $0.name) }
        return "With the server's identity and its role, run: " + commands.joined(separator: "; ")
    }
}

/// The commands of `az` for a vault or a Managed HSM, which has its own roles.
private struct AzureRoleCommands {
    private let name: String
    private let isManagedHSM: Bool

    init(_ slot: Configuration.Slot) {
        let host: String = slot.tls.serverName ?? slot.endpoints.first.flatMap { try? EndpointURL($0).host } ?? "VAULT"
        name = String(host.prefix { $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") })
        isManagedHSM = slot[AzureSettings.self].resource.hasPrefix("https://managedhsm.")
    }

    var signing: [String] { [isManagedHSM ? "read/action" : "read", "sign/action"] }

    var managing: [String] {
        let own: [String] =
            isManagedHSM ? ["create", "write/action", "deletedKeys/read/action"] : ["create/action", "update/action"]
        return own + ["import/action", "delete"]
    }

    private var vaultID: String { "$(az keyvault show --name \(name) --query id -o tsv)" }

    /// - Parameter principal: a command that prints the object ID.
    func script(role kind: String, _ actions: [String], to principal: String, type: String) -> String {
        let role: String = "\(kind) for \(name)"
        let prefix: String = "Microsoft.KeyVault/\(isManagedHSM ? "managedHsm" : "vaults")/keys/"
        let list: String = actions.map { "\"\(prefix)\($0)\"" }.joined(separator: ", ")
        guard !isManagedHSM else {
            return """
                set -e
                principal=$(\(principal))
                [ -n "$(az keyvault role definition list --hsm-name \(name) --query "[?roleName=='\(role)']" -o tsv)" ] ||
                    az keyvault role definition create --hsm-name \(name) --role-definition '{
                      "roleName": "\(role)", "description": "kms-pkcs11", "actions": [],
                      "dataActions": [\(list)]
                    }'
                az keyvault role assignment create --hsm-name \(name) --role "\(role)" --scope /keys \\
                    --assignee-object-id "$principal"

                """
        }
        return """
            set -e
            vault=\(vaultID)
            principal=$(\(principal))
            [ -n "$(az role definition list --name "\(role)" --scope "$vault" -o tsv)" ] ||
                az role definition create --role-definition '{
                  "Name": "\(role)", "Description": "kms-pkcs11", "Actions": [],
                  "DataActions": [\(list)],
                  "AssignableScopes": ["'"$vault"'"]
                }'
            az role assignment create --role "\(role)" --scope "$vault" \\
                --assignee-object-id "$principal" --assignee-principal-type \(type)

            """
    }

    func assignment(ofKey key: String) -> String {
        isManagedHSM
            ? "az keyvault role assignment create --hsm-name \(name) --role ROLE --assignee IDENTITY --scope /keys/\(key)"
            : "az role assignment create --role ROLE --assignee IDENTITY --scope \"\(vaultID)/keys/\(key)\""
    }
}
