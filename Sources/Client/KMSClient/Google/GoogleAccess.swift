// SPDX-License-Identifier: Apache-2.0

/// The roles of a key ring. They are bound to the whole ring, so they cover its later keys.
extension Google {
    static var usesCloudIAM: Bool { true }

    private static var signing: [String] {
        ["cryptoKeys.list"] + ["list", "useToSign", "viewPublicKey"].map { "cryptoKeyVersions." + $0 }
    }

    private static var managing: [String] {
        let versions: [String] = ["create", "destroy", "get", "update"].map { "cryptoKeyVersions." + $0 }
        return ["cryptoKeys.create"] + versions + ["create", "get", "useToImport"].map { "importJobs." + $0 }
    }

    static func accessDocuments(server: String, group: String, _ slot: Configuration.Slot) -> [AccessDocument] {
        let ring: GoogleRingCommands = GoogleRingCommands(slot)
        let settings: GoogleSettings = slot[GoogleSettings.self]
        let level: [(key: String, text: String)] = settings.level == .hsm ? [("protection_level", "hsm")] : []
        let id = accountID(of: server)
        // The address of a project with a domain, as in example.com:name, has its parts reversed.
        let address =
            "\(id)@\(ring.project.split(separator: ":").reversed().joined(separator: ".")).iam.gserviceaccount.com"
        let options = "--project \(ring.project) --format 'value(email)'"
        let account =
            "gcloud iam service-accounts describe \(address) \(options) 2>/dev/null ||\n"
            + "    gcloud iam service-accounts create \(id) \(options)"
        return [
            .slot(
                like: slot, defaultEndpoint: defaultEndpoint, settings: [("key_ring", settings.ring)] + level,
                note: "The key ring is the group, so --group is not used."),
            AccessDocument(
                name: "web-server.sh",
                purpose:
                    "Run it, and attach the new service account to \(server). It can sign with the ring's keys. If Google does not know the account yet, repeat it after a minute.",
                content: ring.script(role: "kmsPkcs11Signer", signing, to: "serviceAccount:$(\(account))")),
            AccessDocument(
                name: "administrator.sh",
                purpose: "Run it once. It lets gcloud's user import and replace the ring's keys.",
                content: ring.script(
                    role: "kmsPkcs11Manager", signing + managing, to: "user:$(gcloud config get-value account)")),
        ]
    }

    static func grant(of keys: [GrantedKey], _ slot: Configuration.Slot) -> String {
        let commands: [String] = keys.map { GoogleRingCommands(slot).binding(ofKey: $0.name) }
        return "With the server's service account, run: " + commands.joined(separator: "; ")
    }

    /// An ID has 6 to 30 lowercase letters, digits and hyphens.
    private static func accountID(of server: String) -> String {
        let words: [Substring] = server.lowercased().split { !$0.isASCII || !($0.isLetter || $0.isNumber) }
        return String(words.joined(separator: "-").prefix(19)).split(separator: "-").reduce("kms-signer") {
            "\($0)-\($1)"
        }
    }
}

/// The commands of `gcloud` for a key ring. The setting's parts need no quoting.
private struct GoogleRingCommands {
    let project: String
    private let location: String
    private let name: String

    init(_ slot: Configuration.Slot) {
        let parts: [Substring] = slot[GoogleSettings.self].ring.split(separator: "/")
        project = String(parts.dropFirst().first ?? "")
        location = String(parts.dropFirst(3).first ?? "")
        name = String(parts.last ?? "")
    }

    private var place: String { "--location \(location) --project \(project)" }

    func script(role: String, _ permissions: [String], to member: String) -> String {
        """
        set -e
        gcloud iam roles describe \(role) --project \(project) >/dev/null 2>&1 ||
            gcloud iam roles create \(role) --project \(project) \\
                --permissions \(permissions.map { "cloudkms." + $0 }.joined(separator: ","))
        member=\(member)
        gcloud kms keyrings add-iam-policy-binding \(name) \(place) \\
            --member "$member" --role projects/\(project)/roles/\(role)

        """
    }

    func binding(ofKey key: String) -> String {
        "gcloud kms keys add-iam-policy-binding \(key) --keyring \(name) \(place)"
            + " --member serviceAccount:ACCOUNT --role roles/cloudkms.signerVerifier"
    }
}
