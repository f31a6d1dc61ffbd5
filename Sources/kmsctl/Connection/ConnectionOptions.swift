import ArgumentParser
import KMSClient

/// What every command takes: where the KMS is, whom to trust, as whom to act, how to print.
struct ConnectionOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Address of the KMS. Default: KMSCTL_ENDPOINT, FORTANIX_API_ENDPOINT, the configuration file, the last login.",
            valueName: "url"))
    var endpoint: String?

    @Option(
        help: ArgumentHelp(
            "File of the CA to trust. Default: KMSCTL_CA_FILE, the last login's at its endpoint, ca_certs_file of the"
                + " configuration, the system's.",
            valueName: "file"))
    var caFile: String?

    @Option(
        help: ArgumentHelp(
            "Act as the app whose API key is in this file (the key, or TOML with api_key). Default: FORTANIX_API_KEY.",
            valueName: "file"))
    var apiKeyFile: String?

    @Option(
        help: ArgumentHelp(
            "Use the KMS of the configuration's slot with this token label. Default: the first; doctor tests all.",
            valueName: "label"))
    var slot: String?

    @Option(help: ArgumentHelp("Give up after this many seconds.", valueName: "seconds"))
    var timeout: Int = 30

    @Flag(help: "Print JSON, errors included.")
    var json = false

    /// The address in the environment; nil with --slot, which may name another KMS.
    var endpointVariable: String? {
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

    func validate() throws {
        guard (1...3600).contains(timeout) else { throw ValidationError("--timeout must be from 1 to 3600 seconds.") }
    }
}
