package import Hummingbird
internal import KMSFleet
internal import Synchronization

/// One limit for the process: bodies are read in many places, and none of them should need to know the settings.
private let limit = Atomic(Limits().bodyBytes)

extension Request {
    /// Longest body accepted, in bytes.
    package static var bodyLimit: Int { limit.load(ordering: .relaxed) }

    /// A report of thousands of sites has a limit of its own.
    var bodyLimit: Int { method == .put && head.path == ServerReport.path ? ServerReport.maxBodyBytes : Self.bodyLimit }

    package static func limitBodies(to bytes: Int) { limit.store(bytes, ordering: .relaxed) }
}
