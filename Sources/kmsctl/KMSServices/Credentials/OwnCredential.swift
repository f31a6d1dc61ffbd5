// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSClient
import KMSFleet
import KMSServing
import KMSSupport

/// A credential that the operator makes for one program, because its KMS derives none.
struct OwnCredential {
    private let slot: SharedSettings.Slot
    /// As the operator has given it.
    let content: Secret

    /// The one that `service add` has stored.
    init(of slot: SharedSettings.Slot, in folder: String) throws {
        self.slot = slot
        var file = try InputFile.read(slot.ownFile(in: folder), what: "the service's credential")
        content = file.takeContent()
    }

    init(of slot: SharedSettings.Slot, file path: String) throws {
        self.slot = slot
        let isJSON = slot.settings.backend == "google"
        content =
            try isJSON ? InputFile.read(path, what: "the credential").text() : APIKey.file(path, for: slot.settings)
        guard slot.settings.backend != "azure" || azureParts.count == 3 else {
            throw CommandFailure(
                .input, "\(path) has no Azure credential", remedy: "Write it as TENANT_ID:CLIENT_ID:SECRET.")
        }
    }

    private var azureParts: [String] { content.text.split(separator: ":", maxSplits: 2).map(String.init) }

    /// What the program's user gets.
    var fileContent: Secret { slot.settings.backend == "azure" ? Secret(azureParts.last ?? "") : content }

    func lines(naming file: String) -> [String] {
        switch slot.settings.backend {
        case "openbao":
            return [
                "auth = \"approle\"", "auth_mount = " + ServerFile.quoted(slot.appRoleMount),
                SharedSettings.keyLine(file),
            ]
        case "google": return ["credentials_file = " + ServerFile.quoted(file)]
        case "azure":
            return zip(["tenant_id", "client_id", "client_secret"], azureParts.prefix(2) + ["file:" + file]).map {
                "\($0) = \(ServerFile.quoted($1))"
            }
        default: return [SharedSettings.keyLine(file)]
        }
    }

    /// Fails unless it signs with all of `keys`, and with none of `others`.
    func check(keys: [String], others: [String], _ settings: SharedSettings, _ options: ConnectionOptions) throws {
        guard let folder = TemporaryPath.makeFolder(Path.parent(of: ModuleSettings.path) + "/.kmsctl-") else {
            throw PrivateFile.failure(Path.parent(of: ModuleSettings.path))
        }
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let path = folder + "/kms-pkcs11.conf"
        try PrivateFile.create(slot.ownFile(in: folder), with: content)
        try PrivateFile.create("\(folder)/\(slot.fileName)", with: fileContent)
        try PrivateFile.create(path, with: Secret(try settings.text(in: folder, for: [(slot, .own)]).text))
        let own = try Configuration.load(in: try? ToolContext.get()) { name in
            Configuration.pathVariables.contains(name) ? path : nil
        }
        let target = try options.asModule(slot: slot.label).target(for: .module).with(own.slots[slot.number])
        try target.connect(options).closing { kms in
            for key in keys { try kms.testSignature(with: kms.signingKey(key)) }
            for key in others {
                do {
                    try kms.testSignature(with: kms.signingKey(key))
                } catch let failure as CommandFailure where failure.code == .refused || failure.code == .notFound {
                    continue
                }
                throw CommandFailure(.refused, "it also signs with \"\(key)\"")
            }
        }
    }
}

extension SharedSettings.Slot {
    fileprivate var appRoleMount: String {
        let own = settings[OpenBaoSettings.self]
        return (own.way == .approle ? own.authMount : nil) ?? "approle"
    }

    /// How the operator makes a credential for these keys, and gives it to the service. Commands are in backquotes.
    func advice(for service: Service, keys: [String], besides further: [String]) -> [String] {
        let file = service.program + ".credential"
        let name = "kms-service-\(HostName.keyName(for: ServerReport.hostName))-\(service.program)"
        let names = keys.joined(separator: ", ")
        let steps =
            switch settings.backend {
            case "openbao":
                ["As the administrator, run these commands:"] + openBaoCommands(name, keys, file).map { "`\($0)`" }
            case "aws":
                [
                    "Create an IAM user with only kms:DescribeKey, kms:GetPublicKey and kms:Sign for \(names).",
                    "Save its access key as ID:SECRET in \(file), with the mode 0600.",
                ]
            case "azure":
                [
                    "Register an application, and give it the role \"Key Signer\" of azure.md for only \(names).",
                    "Save TENANT_ID:CLIENT_ID:SECRET in \(file), with the mode 0600.",
                ]
            case "google":
                [
                    "Create a service account with roles/cloudkms.signerVerifier and roles/cloudkms.viewer for only \(names).",
                    "Save its JSON key as \(file), with the mode 0600.",
                ]
            default:
                [
                    "kmsd derives one from version 0.7.0 on, for up to about 200 sites. Otherwise move \(names) into a GROUP of their own, give that to this server and the renewer, and run:",
                    "`kmsctl app create \(name) --group GROUP=SIGN`", "`kmsctl app show-key \(name) --output \(file)`",
                ]
            }
        let isFirst = service.slot.map { $0 == label } ?? (number == 0)
        let argument = (isFirst ? file : "\(label)=\(file)").shellWord
        let reason =
            "It needs a credential of its own, because this server's also signs with \(Output.firstFew(further))."
        return [reason] + steps + [
            "Move that file here, and add --credential-file \(argument) to your `kmsctl service add`."
        ]
    }

    private func openBaoCommands(_ name: String, _ keys: [String], _ file: String) -> [String] {
        let own = settings[OpenBaoSettings.self]
        let bao = own.namespace.map { "BAO_NAMESPACE=\($0.shellWord) bao" } ?? "bao"
        let paths =
            keys.flatMap { [$0, ContinuedKey.pattern(of: $0)] }
            .flatMap { [("\(own.mount)/keys/\($0)", "read"), ("\(own.mount)/sign/\($0)", "update")] }
            + [
                ("auth/token/lookup-self", "read"), ("auth/token/renew-self", "update"),
                ("auth/token/revoke-self", "update"),
            ]
        let policy = paths.map { "path \(ServerFile.quoted($0)) { capabilities = [\"\($1)\"] }" }.joined(separator: " ")
        let role = "auth/\(appRoleMount)/role/\(name)"
        return [
            "echo \(policy.shellWord) | \(bao) policy write \(name) -",
            "\(bao) write \(role.shellWord) token_policies=\(name) token_no_default_policy=true token_ttl=1h",
            "(umask 077; echo $(\(bao) read -field=role_id \((role + "/role-id").shellWord)):$(\(bao) write -f -field=secret_id \((role + "/secret-id").shellWord)) >\(file))",
        ]
    }
}
