// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSSupport

/// Keeps lines that a program can cause at will from flooding the log.
final class Notices: Sendable {
    private let probes: Locked<(count: Int, until: Deadline)> = Locked((0, Deadline(milliseconds: 0)))
    private let daily: Locked<[CK_OBJECT_HANDLE: Deadline]> = Locked([:])

    private static var probesPerMinute: Int { 20 }

    func probe(_ line: String) {
        let count = probes.withLock { probes in
            if probes.until.isOver { probes = (0, Deadline(milliseconds: 60_000)) }
            probes.count += 1
            return probes.count
        }
        if count <= Self.probesPerMinute { Log.error(line) } else { Log.info(line) }
        if count == Self.probesPerMinute {
            Log.warning("for up to a minute, further refusals of this kind are logged at the level info")
        }
    }

    /// True once a day for each object.
    func isDue(_ handle: CK_OBJECT_HANDLE) -> Bool {
        daily.withLock { daily in
            guard daily[handle]?.isOver != false else { return false }
            daily[handle] = Deadline(milliseconds: 86_400_000)
            return true
        }
    }
}
