import FoundationEssentials
import KMSClient
import KMSTransport

/// Which KMS a command speaks to and whom it trusts, from options, environment, configuration file and last login.
struct Target {
    var endpoint: EndpointURL
    /// PEM; nil: the system's.
    var caCertificates: [UInt8]?
    var caFile: String?
    /// The slot of --slot, if the endpoint is its own.
    private(set) var namedSlot: Configuration.Slot?

    /// What the configuration file and the environment describe; nil: not read yet, or unusable.
    private var slots: [Configuration.Slot]?
    private var isConfigurationRead = false

    /// - Parameter session: the last login. Its address counts last; at that address its authority counts before the
    ///   configuration's, which may be for another KMS.
    init(_ options: ConnectionOptions, session: UserSession?) throws {
        let explicit = options.namedEndpoint
        let caFile = options.caFile ?? options.variable("KMSCTL_CA_FILE")
        // The file is read only when it decides something: it may be root's alone.
        if explicit == nil || caFile == nil {
            isConfigurationRead = true
            do {
                slots = try Self.load().slots
            } catch {
                guard options.slot == nil, explicit != nil || session != nil else {
                    throw CommandFailure(.input, error.description)
                }
                Output.noteOnce("the configuration is not used: \(error.description)")
            }
        }
        if let all = slots, let named = try options.namedSlot(of: all) {
            slots = [named] + all.filter { $0.label != named.label }
            if explicit == nil {
                guard !named.endpoints.isEmpty else {
                    throw CommandFailure(
                        .input, "slot \"\(named.label)\" has no endpoint",
                        remedy: "To give it one, \(named.endpointRemedy).")
                }
                namedSlot = named
            }
        }
        if explicit == nil, let slot = slots?.first, !slot.hasFortanixAPI, !slot.endpoints.isEmpty {
            throw CommandFailure(
                .input,
                "this command speaks the API of Fortanix DSM and kmsd, and the configuration's KMS is of the kind"
                    + " \"\(slot.backend)\"",
                remedy:
                    "Use that KMS's own tool; or name a Fortanix DSM or kmsd with --slot or --endpoint. For other kinds"
                    + " there are doctor, config check, key list (without --group), key show, key reference, agent keyval."
            )
        }
        guard let address = explicit ?? slots?.first?.endpoints.first ?? session?.endpoint else {
            throw CommandFailure(
                .input, "no address of a KMS is known",
                remedy: "Give --endpoint https://host:port or set KMSCTL_ENDPOINT.")
        }
        do {
            endpoint = try EndpointURL(address)
        } catch {
            throw CommandFailure(.input, "the address of the KMS is wrong: \(error.reason)")
        }
        if let caFile {
            self.caFile = Self.absolute(caFile)
            caCertificates = try KeyFileInput.authorities(caFile)
        } else if let session, session.endpoint == endpoint.text, let file = session.caFile,
            let bytes = Self.certificates(ofLogin: file)
        {
            self.caFile = file
            caCertificates = bytes
        } else {
            caCertificates = slots.flatMap { Self.slots(of: endpoint, in: $0).first }?.tls.authorities
        }
    }

    private static func load() throws(ConfigurationError) -> Configuration {
        let configuration = try Configuration.load(withCredentials: false, environment: Environment.value)
        for warning in configuration.warnings { Output.noteOnce(warning) }
        return configuration
    }

    /// The slots in which a PKCS#11 program finds this KMS; never empty.
    func ownSlots() -> [Configuration.Slot] {
        if let slots { return Self.slots(of: endpoint, in: slots) }
        guard !isConfigurationRead else { return [Configuration.Slot()] }
        do {
            let slots = try Configuration.load(withCredentials: false, environment: Environment.value).slots
            return Self.slots(of: endpoint, in: slots)
        } catch {
            Output.note("PKCS#11 URIs have the standard token label: \(error.description)")
            return [Configuration.Slot()]
        }
    }

    /// The slots that use the endpoint, else the default slot.
    private static func slots(of endpoint: EndpointURL, in slots: [Configuration.Slot]) -> [Configuration.Slot] {
        let own = slots.filter { $0.endpoints.contains(endpoint.text) }
        return own.isEmpty ? [slots.first ?? Configuration.Slot()] : own
    }

    func transport() throws -> CurlTransport {
        var options = TransportOptions(endpoint: endpoint.text)
        options.tls.authorities = caCertificates
        do {
            return try CurlTransport(options)
        } catch {
            throw failure(error)
        }
    }

    /// No answer: which step failed, and what usually helps.
    func failure(_ error: TransportError) -> CommandFailure {
        CommandFailure(
            .unreachable, "cannot reach the KMS: \(error.message)",
            remedy: Remedy.of(
                error, at: endpoint, place: .commandLine, proxy: ProxySettings.fromEnvironment(),
                hasClientCertificate: false))
    }

    /// nil, and noted, when the file of a login is no longer there.
    private static func certificates(ofLogin path: String) -> [UInt8]? {
        do {
            return try KeyFileInput.authorities(path)
        } catch {
            if let failure = error as? CommandFailure { Output.note("last login: \(failure.message)") }
            return nil
        }
    }

    static func absolute(_ path: String) -> String {
        path.hasPrefix("/") ? path : FileManager.default.currentDirectoryPath + "/" + path
    }
}
