import ArgumentParser
import CommandSupport
import KMSClient

/// What every command takes: where the KMS is, whom to trust, as whom to act, how to print.
package struct ConnectionOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "URL of the KMS. Default, in order: KMSCTL_ENDPOINT, FORTANIX_API_ENDPOINT, the configuration"
                + " file, the last login.",
            valueName: "url"))
    package var endpoint: String?

    @Option(
        help: ArgumentHelp(
            "CA certificate file for verifying the KMS. Default, in order: KMSCTL_CA_FILE, the file used to log in to"
                + " this endpoint, ca_certs_file in the configuration, the system trust store.",
            valueName: "file"))
    package var caFile: String?

    @Option(
        help: ArgumentHelp(
            "Act as the app whose API key is in this file (plain text, or TOML with api_key)."
                + " Default: FORTANIX_API_KEY.",
            valueName: "file"))
    package var apiKeyFile: String?

    @Option(
        help: ArgumentHelp(
            "Token label of the configured slot to use. Default: the first slot; doctor tests all slots.",
            valueName: "label"))
    package var slot: String?

    @Option(help: ArgumentHelp("Request timeout.", valueName: "seconds"))
    package var timeout: Int = 30

    @Flag(help: "Print results and errors as JSON.")
    package var json = false

    package init() {}

    /// The address in the environment; nil with --slot, which may name another KMS.
    package var endpointVariable: String? {
        slot == nil ? Environment.value("KMSCTL_ENDPOINT") ?? Environment.value("FORTANIX_API_ENDPOINT") : nil
    }

    /// nil without --slot.
    func slotIndex(in slots: [Configuration.Slot]) throws(CommandFailure) -> Int? {
        guard let slot else { return nil }
        guard let found = slots.firstIndex(where: { $0.label == slot }) else {
            throw CommandFailure(
                .notFound, "no slot has the label \"\(slot)\"",
                remedy: "Configured: \(slots.map(\.label).joined(separator: ", ")).")
        }
        return found
    }

    package func validate() throws {
        guard (1...3600).contains(timeout) else { throw ValidationError("--timeout must be from 1 to 3600 seconds.") }
    }
}

extension ConnectionOptions {
    /// Without the command's own KMS and credential, so that the module's settings apply.
    package var withoutOverrides: ConnectionOptions {
        var module = self
        (module.apiKeyFile, module.endpoint, module.caFile, module.slot) = (nil, nil, nil, nil)
        return module
    }
}
