import KMSBackend
import KMSClient
import KMSFleet

// How many keys a program has to wait for when it starts, and how large each one is.

extension Diagnosis {
    /// - Parameter count: the keys that the app sees.
    mutating func size(_ count: Int, slot label: String) {
        guard count >= ListingAdvice.manyKeys else { return }
        warn(
            .list, slot: label, subject: nil,
            "pkcs11-tool and libp11 0.4.12 read all \(count) keys each time they start",
            remedy: ListingAdvice.remedy + ".")
    }

    mutating func keySizes(_ keys: [KeyDescription], slot label: String, _ backend: any Backend) {
        for warning in backend.administration?.sizeWarnings(for: keys) ?? [] {
            warn(.list, slot: label, subject: warning.key, warning.detail, remedy: warning.remedy)
        }
    }
}
