// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport

/// Google Cloud KMS.
enum Google: BackendKind {
    static var name: String { "google" }
    static var defaultEndpoint: String { "https://cloudkms.googleapis.com" }

    static var settings: [ConfigurationKey<Configuration.Slot>] {
        [
            ConfigurationKey("key_ring", .text(keyRing), standard: "none"),
            ConfigurationKey("credentials_file", .text { _, _, _ in }, standard: "gcloud's file", group: .credential),
            ConfigurationKey("metadata_server", .flag { _, _, _ in }, standard: "true on Google Cloud"),
            ConfigurationKey(
                "protection_level",
                .choice { (slot, level: GoogleSettings.Level) in slot[GoogleSettings.self].level = level },
                standard: "\"software\""),
            ConfigurationKey(
                "rsa_padding",
                .choice { (slot, padding: GoogleSettings.Padding) in slot[GoogleSettings.self].padding = padding },
                standard: "\"pss\""),
        ]
    }

    static var variables: [BackendVariable] {
        [
            BackendVariable("key_ring", "KMS_PKCS11_KEY_RING"),
            BackendVariable("credentials_file", "GOOGLE_APPLICATION_CREDENTIALS"),
        ]
    }

    private static var ringForm: String { "projects/PROJECT/locations/LOCATION/keyRings/RING" }

    private static func keyRing(
        _ slot: inout Configuration.Slot, _ name: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        let parts = name.split(separator: "/", omittingEmptySubsequences: false)
        // The ID of a domain-scoped project has dots and a colon.
        let words = name.split(omittingEmptySubsequences: false) { "/.:".contains($0) }
        guard parts.count == 6, [parts[0], parts[2], parts[4]] == ["projects", "locations", "keyRings"],
            words.allSatisfy({ KeyVersion([$0]) != nil })
        else { throw entry.error("it must be the key ring's resource name, \(ringForm)") }
        slot[GoogleSettings.self].ring = name
    }

    static func complete(
        _ slot: inout Configuration.Slot, _ entries: [String: ConfigurationEntry], _ scope: ConfigurationScope
    ) throws(ConfigurationError) {
        guard entries["key_ring"] != nil else {
            let reason = "the backend \"google\" needs a key ring; set key_ring or KMS_PKCS11_KEY_RING to \(ringForm)"
            throw entries["backend"]?.error(reason) ?? ConfigurationError(reason)
        }
        if slot.endpoints.isEmpty { (slot.endpoints, slot.defaultEndpoint) = ([defaultEndpoint], defaultEndpoint) }
        slot.hasLocalSessionKeys = true
        var settings = slot[GoogleSettings.self]
        if scope.hasCredentials, slot.apiKey == nil {
            (settings.source, settings.quotaProject) = try GoogleCredentials.find(slot, entries, scope)
            slot.needsNoKey = settings.source != nil
        }
        if let project = scope.environment("GOOGLE_CLOUD_QUOTA_PROJECT") { settings.quotaProject = project }
        slot[GoogleSettings.self] = settings
    }

    static func make(_ slot: Configuration.Slot, transport: any HTTPTransport) -> any Backend {
        GoogleKMS(slot[GoogleSettings.self], keys: slot.keys, transport: transport)
    }

    static var retriesInternalErrors: Bool { true }

    private static var gapRemedy: String {
        " If its first versions were deleted, allow cloudkms.cryptoKeyVersions.list, or specify NAME/VERSION."
    }

    static var invalidCredential: String { "invalid" }

    static var remedies: Remedies {
        Remedies(
            noCredential:
                "Set credentials_file or GOOGLE_APPLICATION_CREDENTIALS, run `gcloud auth application-default login`, or set"
                + " metadata_server = true on Google Cloud.",
            wrongCredential:
                "Check the clock, and that the account and its key are active. A user must run"
                + " `gcloud auth application-default login` again.",
            listing:
                "Check key_ring. Listing needs roles/cloudkms.viewer on the key ring.",
            noKey:
                "Generate a key (kmsctl key generate NAME --type ec), and grant roles/cloudkms.signerVerifier on it.",
            unseenKey: "Check key_ring and the name, and grant roles/cloudkms.signerVerifier on the key." + gapRemedy,
            namedKey:
                "Check key_ring and the name in the keys setting (see gcloud kms keys list), and grant"
                + " roles/cloudkms.signerVerifier on the key." + gapRemedy,
            signing: "Grant roles/cloudkms.signerVerifier on the key.",
            notForSigning: "Use a key with the purpose ASYMMETRIC_SIGN.",
            export: "Cloud KMS does not export private keys; agents need a key in another KMS.",
            hiding: "Leave it out of the keys setting.",
            lateStop: "Google can let a disabled or deleted version sign for about a minute, and rarely for hours")
    }

    static func origin(of response: HTTPResponse) -> HTTPResponse.Origin {
        GoogleFailure.status(in: response.body) == nil ? .otherServer : .kms
    }

    static var healthRequest: HTTPRequest {
        var request = HTTPRequest(.get, "/")
        request.expectsJSON = false
        return request
    }
}

struct GoogleSettings: BackendSettings {
    enum Level: String, CaseIterable { case software, hsm }

    enum Padding: String, CaseIterable {
        case pss, pkcs1
        case rawPKCS1 = "raw-pkcs1"

        var binding: AlgorithmBinding {
            switch self {
            case .pss: AlgorithmBinding(.pss, .sha256)
            case .pkcs1: AlgorithmBinding(.pkcs1, .sha256)
            case .rawPKCS1: .rawPKCS1
            }
        }
    }

    var ring: String = ""
    var level: Level = .software
    /// The padding of a new RSA signing key whose request names none. TLS 1.3 needs PSS.
    var padding: Padding = .pss
    var source: (any TokenSource)?
    var quotaProject: String?

    var tokenFile: String? { source?.tokenFile }
    var keyLocation: String? { ring }

    func parse(_ text: String) -> KeyVersion? {
        let id = text.hasPrefix(ring + "/") ? KeyVersion(googleName: text) : KeyVersion(text)
        guard let id, id.name.count <= 63 else { return nil }
        return id.version == id.version.flatMap { UInt($0)?.description } ? id : nil
    }

    func path(_ name: String) -> String { "/v1/\(ring)/cryptoKeys/\(name)" }

    func path(_ id: KeyVersion) -> String { path(id.name) + "/cryptoKeyVersions/\(id.version ?? "1")" }
}

extension KeyVersion {
    /// Reads `RING/cryptoKeys/NAME[/cryptoKeyVersions/VERSION]`.
    init?(googleName: String) {
        let parts = Array(googleName.split(separator: "/").dropFirst(6))
        guard parts.first == "cryptoKeys", parts.count == 2 || (parts.count == 4 && parts[2] == "cryptoKeyVersions")
        else {
            return nil
        }
        self.init([parts[1]] + parts.dropFirst(3))
    }
}
