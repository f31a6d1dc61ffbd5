internal import FortanixAPI
internal import FoundationEssentials
internal import KMSBackend
internal import KMSSupport
internal import KMSTransport

/// Fortanix DSM, and kmsd, which speaks its REST API.
enum Fortanix: BackendKind {
    static var name: String { "fortanix" }

    static var settings: [ConfigurationKey<Configuration.Slot>] {
        [ConfigurationKey("app_id", .text(appID), standard: "none", group: .credential)]
    }

    static var variables: [BackendVariable] {
        [
            BackendVariable("api_endpoint", "FORTANIX_API_ENDPOINT", .override),
            BackendVariable("api_key", "FORTANIX_API_KEY", .override),
        ]
    }

    private static func appID(
        _ slot: inout Configuration.Slot, _ id: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        guard UUID(uuidString: id) != nil else { throw entry.error("it must be the app's UUID, as the KMS shows it") }
        slot[FortanixSettings.self].appID = id
        slot.needsNoKey = true
    }

    static func complete(
        _ slot: inout Configuration.Slot, _ entries: [String: ConfigurationEntry], _ scope: ConfigurationScope
    ) throws(ConfigurationError) {
        // Any other choice lets kmsd's standby sign for an app that the primary has revoked.
        if entries["endpoint_choice"] == nil { slot.endpointChoice = .firstHealthy }
        if let app = entries["app_id"], entries["api_key"] == nil, entries["cert_file"] == nil {
            throw app.error("it needs cert_file and key_file, the certificate with which the app logs in")
        }
    }

    static func principal(of credential: Secret) -> String? { (try? FortanixCredential(credential))?.encodedAppID }

    static func make(_ slot: Configuration.Slot, transport: any HTTPTransport) -> any Backend {
        FortanixDSM(transport: transport, settings: slot)
    }

    /// Base64 of the nil UUID and ":invalid".
    static var invalidCredential: String { "MDAwMDAwMDAtMDAwMC0wMDAwLTAwMDAtMDAwMDAwMDAwMDAwOmludmFsaWQ=" }

    static var remedies: Remedies {
        Remedies(
            noCredential:
                "Pass the file that the PIN refers to, as in: kmsctl doctor --api-key-file /etc/kms-pkcs11/api-key"
                + " (for the PIN file:/etc/kms-pkcs11/api-key); or set api_key, FORTANIX_API_KEY, CLOUDHSM_PIN or app_id.",
            wrongCredential:
                "Check the API key (kmsctl app show-key NAME), and that the app is enabled and allows this address.",
            unavailable:
                "Check the network and the KMS's load. If kmsd's disk is full (507), run kmsd archive-log there.",
            listing: "Check the app's groups and permissions.",
            noKey:
                "Check that the API key belongs to the right app. Otherwise add a key to one of its groups: kmsctl key generate, kmsctl key import.",
            unseenKey: "Check the name (kmsctl key list), and that the key and the app share a group.",
            signing: "Check the key's operations and policy, and the app's permissions in its group.",
            export: "Import or generate it with --exportable.",
            hiding: "Keep it in a group that this app is not in.",
            keylessCredential: "app's certificate",
            exposedCredential: "Then replace the credential: `kmsctl app reset-key NAME` for an API key.",
            outdatedNode:
                "New keys and revocations do not reach a restored copy of kmsd. Restore a new backup there, as failover.md says"
        )
    }

    /// The API's errors are plain text. kmsd marks each response with a request ID, which DSM does not promise.
    static func origin(of response: HTTPResponse) -> HTTPResponse.Origin {
        let start: UInt8? = response.body.first { $0 > 0x20 }
        guard response.status >= 400, let start, start != UInt8(ascii: "<") else { return .otherServer }
        let isKnown: Bool = KnownRefusal(message: response.text(FortanixDialect())) != nil
        return isKnown || response.requestID != nil ? .kms : .unknown
    }

    static var healthRequest: HTTPRequest {
        var request = HTTPRequest(.get, "/sys/v1/health")
        request.expectsJSON = false
        return request
    }
}

package struct FortanixSettings: BackendSettings {
    /// UUID of the app that logs in with the client certificate, when there is no API key.
    package var appID: String?

    package init() {}
}
