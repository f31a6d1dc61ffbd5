internal import KMSSupport
internal import KMSTransport
internal import OpenSSLCrypto

/// What the keys of a slot mean: each checks its value and sets it.
enum SlotRules {
    // MARK: Token

    static func label(
        _ slot: inout Configuration.Slot, _ label: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        guard (1...32).contains(label.utf8.count), !label.utf8.contains(where: { $0 < 0x20 || $0 == 0x7F }) else {
            throw entry.error("it must have 1 to 32 bytes and no control characters")
        }
        slot.label = label
    }

    static func backend(
        _ slot: inout Configuration.Slot, _ name: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        guard BackendTable.names.contains(name) else {
            throw entry.error("unknown backend \"\(name)\"; known: \(BackendTable.names.joined(separator: ", "))")
        }
        slot.backend = name
    }

    static func sessionKeys(
        _ slot: inout Configuration.Slot, _ place: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        guard place == "kms" || place == "local" else { throw entry.error("it must be \"kms\" or \"local\"") }
        slot.hasLocalSessionKeys = place == "local"
    }

    /// A folder, or a file. The first certificate of a file is that of a key and has the file's name; the others issued it.
    static func certificates(
        _ slot: inout Configuration.Slot, _ path: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        let isFolder = (try? GivenFile.names(inFolder: entry.absolute(path))) != nil
        let files = isFolder ? try entry.certificateFolder(path) : [try entry.certificateFile(path)]
        for file in files {
            for (index, der) in file.content.certificates.enumerated()
            where !slot.certificates.contains(where: { $0.der == der }) {
                let name = index == 0 ? file.name : "\(file.name) (issuer \(index))"
                slot.certificates.append(Configuration.Certificate(name: name, der: der))
            }
        }
    }

    static func objectDirectory(_ slot: inout Configuration.Slot, _ path: String, _ entry: ConfigurationEntry)
        throws(ConfigurationError)
    {
        let folder = entry.absolute(path)
        do {
            _ = try GivenFile.names(inFolder: folder)
        } catch {
            throw entry.error(
                "cannot read the directory \(Redaction.path(folder)): \(error.reason); create it for this user",
                error.kind)
        }
        slot.objectDirectory = folder
    }

    /// Fetches the credential, so this rule runs last, and not when a variable has another one.
    static func apiKey(
        _ slot: inout Configuration.Slot, _ text: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        let isReference = CredentialSource.isReference(text)
        if !isReference { try entry.checkSecrecy(of: "the API key", instead: "write file:/path or env:NAME") }
        do throws(CredentialError) {
            slot.apiKey = try CredentialSource.resolve(text, for: slot.endpoints, environment: entry.scope.environment)
            slot.apiKeyReference = isReference ? text : nil
        } catch {
            throw entry.error(error.description, error.isPermission ? .permission : .invalid)
        }
    }

    // MARK: Connection

    static func endpoint(
        _ slot: inout Configuration.Slot, _ address: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) { try endpoints(&slot, [address], entry) }

    static func endpoints(
        _ slot: inout Configuration.Slot, _ addresses: [String], _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        var endpoints: [String] = []
        for address in addresses {
            do throws(EndpointURL.Failure) {
                endpoints.append(try EndpointURL(address, allowsLoopbackHTTP: slot.allowsLoopbackHTTP).text)
            } catch {
                throw entry.error(error.reason)
            }
        }
        guard Set(endpoints).count == endpoints.count else {
            throw entry.error("an endpoint is listed twice; list each node once")
        }
        slot.endpoints = endpoints
    }

    /// An empty one, or `none`: none, whatever the environment says.
    static func proxy(
        _ slot: inout Configuration.Slot, _ address: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        guard !address.isEmpty, address != "none" else {
            slot.proxy = ProxySettings(exceptions: slot.proxy.exceptions)
            return
        }
        if let problem = ProxySettings.problem(address) { throw entry.error(problem) }
        slot.proxy.address = Secret(address)
        slot.proxy.origin = entry.origin
        guard slot.proxy.hasPassword else { return }
        try entry.checkSecrecy(of: "the proxy's password", instead: "set HTTPS_PROXY")
    }

    static func exceptions(
        _ slot: inout Configuration.Slot, _ hosts: [String], _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        guard hosts.allSatisfy({ $0.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7F && $0 != UInt8(ascii: ",") } }) else {
            throw entry.error("write each host as a separate string: [\"host\", \"10.0.0.0/8\"]")
        }
        slot.proxy.exceptions = hosts
    }
}
