import KMSClient

extension Configuration.Slot {
    /// Whether the slot's KMS is a Fortanix DSM or a kmsd.
    var hasFortanixAPI: Bool { backend == Configuration.Slot().backend }

    /// The same slot with its credential. Commands read that only when they need it: its file may be another user's.
    func withCredential() throws -> Configuration.Slot {
        do {
            return try Configuration.load(environment: Environment.value).slots.first { $0.label == label } ?? self
        } catch {
            throw CommandFailure(.input, "\(error)")
        }
    }
}
