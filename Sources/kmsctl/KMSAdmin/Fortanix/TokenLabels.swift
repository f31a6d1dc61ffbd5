import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSClient
import KMSSupport

/// The tokens in which PKCS#11 programs find the objects of one KMS. Several slots for it log in as an app each, and each
/// sees the groups of its app.
final class TokenLabels {
    private let slots: [Configuration.Slot]
    /// With the ids of their apps; only where there are several.
    private lazy var apps = TokenLabels.apps(of: slots.map(\.label))
    /// The groups of an app, by its id.
    private var groups: [String: [String]] = [:]

    init(_ target: Target) { slots = target.tokens }

    /// Whether a name without its token may be looked for in another one.
    var areSeveral: Bool { slots.count > 1 }

    /// The first token that has the object; the first of all where the KMS does not tell.
    func label(of key: Sobject, _ client: AdminClient) -> String {
        let standard = slots.first?.label ?? Configuration.Slot().label
        guard slots.count > 1, let group = key.groupID else { return standard }
        // Whoever logs in as an app sees no other's groups, and has found this object as that app.
        let own = apps.first { $0.app == client.appID }
        return (own ?? apps.first { groups(of: $0.app, client).contains(group) })?.label ?? standard
    }

    private func groups(of app: String, _ client: AdminClient) -> [String] {
        if let known = groups[app] { return known }
        let found = try? client.get(
            "/sys/v1/apps/\(AdminClient.escaped(app))", doing: "reading an app", as: App.self)
        groups[app] = found?.groups.ids ?? []
        return groups[app] ?? []
    }

    /// Files with API keys may be another user's. Then nobody knows which app a token is for.
    private static func apps(of labels: [String]) -> [(label: String, app: String)] {
        let slots = (try? Configuration.load(environment: Environment.value).slots) ?? []
        return slots.filter { labels.contains($0.label) }.compactMap { slot in
            guard let key = slot.apiKey, let credential = try? FortanixCredential(key) else { return nil }
            // Base64 of the app's id, which has 36 characters, and nothing of the secret behind it.
            let head = credential.key.withBytes { Data($0.prefix(48)) }
            return Data(base64Encoded: head).map { (slot.label, String(decoding: $0, as: UTF8.self).lowercased()) }
        }
    }
}
