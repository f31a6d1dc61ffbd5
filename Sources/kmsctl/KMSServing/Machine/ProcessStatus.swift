// SPDX-License-Identifier: Apache-2.0
import KMSSupport

/// What /proc/PID/stat shows.
package enum ProcessStatus {
    /// When a process started, in clock ticks since the boot.
    package static func startTicks(of pid: String) -> Double? { field(22, of: pid).flatMap(Double.init) }

    /// A field, numbered as in proc(5). The second one is a name in parentheses.
    package static func field(_ number: Int, of pid: String) -> String? {
        let status = (try? GivenFile(path: "/proc/\(pid)/stat").bytes) ?? []
        let fields = status.split { $0 == UInt8(ascii: ")") }.last?.split { $0 == UInt8(ascii: " ") }
        return fields?.dropFirst(number - 3).first.map { String(decoding: $0, as: UTF8.self) }
    }
}
