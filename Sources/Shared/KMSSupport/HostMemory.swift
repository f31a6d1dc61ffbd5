internal import CForkSupport

/// The memory that the host's process can still get. Swift ends the process when there is none, so whoever is about to
/// need much of it asks first.
package enum HostMemory {
    /// What each call may take without asking, in bytes.
    package static var reserve: Int { 64 << 10 }

    /// Whether so many more bytes can be had at this moment.
    package static func has(_ count: Int) -> Bool { process_can_have(max(1, count)) }

    /// Whether a message of so many bytes can go to the KMS or come from there: as JSON with base64 in it, in the copies
    /// that encoder, transport and decoder make. Short ones have the reserve.
    package static func hasRoom(forMessageOf count: Int) -> Bool { count <= reserve / 16 || has(16 * count) }
}
