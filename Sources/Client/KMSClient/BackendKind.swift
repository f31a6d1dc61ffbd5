internal import KMSBackend
internal import KMSSupport
internal import KMSTransport

/// A kind of KMS: its settings, and the backend that they describe. One conformance in each folder, one line in
/// `BackendTable`.
protocol BackendKind {
    /// What `backend = "…"` says.
    static var name: String { get }

    /// Keys of the configuration file that only this kind has; they fill a `BackendSettings` of its own.
    static var settings: [ConfigurationKey<Configuration.Slot>] { get }

    /// The vendor's variables. Of several for one key, the first that is set holds.
    static var variables: [BackendVariable] { get }

    /// Checks what only several settings together can say, and sets what follows from others.
    ///
    /// Runs once, in the process that may read files and variables: NGINX's workers see neither.
    static func complete(
        _ slot: inout Configuration.Slot, _ entries: [String: ConfigurationEntry], _ scope: ConfigurationScope
    ) throws(ConfigurationError)

    static func make(_ slot: Configuration.Slot, transport: any HTTPTransport) -> any Backend

    /// The status that an answer stands for, where the KMS uses others than HTTP has for it: too many requests (429),
    /// a node that cannot serve now (503), a request that is wrong (400). It decides about further tries.
    static var statusOf: (@Sendable (HTTPResponse) -> Int)? { get }

    /// Who has sent a response with a status from 300 to 499. Only the KMS's own is a refusal.
    static func origin(of response: HTTPResponse) -> HTTPResponse.Origin

    /// Whether a 500 is retried at the same endpoint, because many servers are behind it.
    static var retriesInternalErrors: Bool { get }

    /// A well-formed credential that no KMS accepts, for doctor.
    static var invalidCredential: String { get }

    static var remedies: Remedies { get }

    /// The part of a credential that stays the same when its secret is replaced; nil if there is none.
    static func principal(of credential: Secret) -> String?

    /// A request that every node answers without a credential.
    static var healthRequest: HTTPRequest { get }

    /// The slot and the least privileges of a web server.
    ///
    /// - Parameter slot: the administrator's own.
    static func accessDocuments(server: String, group: String, _ slot: Configuration.Slot) -> [AccessDocument]

    /// Whether a cloud's IAM controls access. kmsctl issues no credentials there, and a rule for one key needs that key.
    static var usesCloudIAM: Bool { get }

    /// What lets a web server sign with these keys, as a sentence on one line.
    static func grant(of keys: [GrantedKey], _ slot: Configuration.Slot) -> String
}

extension BackendKind {
    static var settings: [ConfigurationKey<Configuration.Slot>] { [] }

    static func complete(
        _ slot: inout Configuration.Slot, _ entries: [String: ConfigurationEntry], _ scope: ConfigurationScope
    ) throws(ConfigurationError) {}

    static var statusOf: (@Sendable (HTTPResponse) -> Int)? { nil }

    static var retriesInternalErrors: Bool { false }

    static var invalidCredential: String { "AKIAINVALIDCREDENTIAL:invalid" }

    static func principal(of credential: Secret) -> String? { nil }

    static var usesCloudIAM: Bool { false }

    static func grant(of keys: [GrantedKey], _ slot: Configuration.Slot) -> String { remedies.signing }

    static func accessDocuments(server: String, group: String, _ slot: Configuration.Slot) -> [AccessDocument] { [] }
}

/// A variable with the value of a key.
struct BackendVariable: Sendable {
    enum Effect {
        /// It takes precedence over the file, in the first slot.
        case override
        /// It supplies what the file omits, in the first slot.
        case defaultOfFirstSlot
        /// It supplies what the file omits, in every slot.
        case defaultOfEachSlot
    }

    let key: String
    let name: String
    let effect: Effect
    /// It holds only where this other key has this text, or is left out.
    let condition: (key: String, text: String)?
    /// The variable with the only endpoint that may receive this credential, if that variable is set.
    let recipient: String?

    init(
        _ key: String, _ name: String, _ effect: Effect = .defaultOfEachSlot,
        with condition: (key: String, text: String)? = nil, recipient: String? = nil
    ) {
        self.condition = condition
        self.key = key
        self.name = name
        self.effect = effect
        self.recipient = recipient
    }
}

/// What a slot says to its own kind of KMS.
package protocol BackendSettings: Sendable {
    init()

    /// Why no credential was found, if the settings can tell.
    var missingCredential: (cause: String, remedy: String)? { get }

    /// Where the KMS looks for keys, such as `region eu-central-1`.
    var keyLocation: String? { get }

    /// Likely mistakes that do not stop the slot.
    var warnings: [String] { get }

    /// A file whose token is replaced regularly, so that each process must be able to read it.
    var tokenFile: String? { get }

    /// How long a policy that covers new keys can take to apply to one.
    var grantDelaySeconds: Int { get }
}

extension BackendSettings {
    package var missingCredential: (cause: String, remedy: String)? { nil }
    package var keyLocation: String? { nil }
    package var warnings: [String] { [] }
    package var tokenFile: String? { nil }
    package var grantDelaySeconds: Int { 0 }
}

extension Configuration.Slot {
    package var missingCredential: (cause: String, remedy: String)? {
        if let credentialFailure { return (credentialFailure, "Correct it, or log in with a PIN.") }
        if let withheldCredential, credential == nil {
            return (withheldCredential.reason, "Write a credential beside the slot's endpoint, or log in with a PIN.")
        }
        return own?.missingCredential
    }

    /// Why a variable has left the slot without the file's credential.
    package var variableWarning: String? {
        guard let withheldCredential, withheldCredential.isDueToVariable, credential == nil else { return nil }
        return withheldCredential.reason
    }

    package var tokenFile: String? { own?.tokenFile }

    package var invalidCredential: String { BackendTable.kind(backend).invalidCredential }

    package var warnings: [String] {
        credentialFailure.map { [$0 + "; only a login with a PIN works"] } ?? own?.warnings ?? []
    }

    /// Ends a message about a key that was not found. It may be empty.
    package var inKeyLocation: String { own?.keyLocation.map { " in \($0)" } ?? "" }

    /// The settings of one kind of KMS; as they are by default, where the slot has none.
    package subscript<Settings: BackendSettings>(_: Settings.Type) -> Settings {
        get { own as? Settings ?? Settings() }
        set { own = newValue }
    }
}
