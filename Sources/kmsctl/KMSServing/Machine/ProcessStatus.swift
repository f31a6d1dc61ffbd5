// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSSupport

/// What /proc shows of a process.
package enum ProcessStatus {
    /// When a process started, in clock ticks since the boot.
    package static func startTicks(of pid: String) -> Double? { field(22, of: pid).flatMap(Double.init) }

    /// In seconds since 1970.
    package static func startTime(ofOldest processes: Set<String>) -> Double? {
        guard let ticks = processes.compactMap(startTicks).min() else { return nil }
        var now = timespec()
        var uptime = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        clock_gettime(CLOCK_BOOTTIME, &uptime)
        return now.seconds - uptime.seconds + ticks / Double(sysconf(Int32(_SC_CLK_TCK)))
    }

    /// The service of systemd in which it runs, without the suffix.
    package static func unit(of pid: pid_t) -> String? {
        let groups = (try? GivenFile(path: "/proc/\(pid)/cgroup").bytes) ?? []
        let names = String(decoding: groups, as: UTF8.self).split { $0 == "/" || $0.isNewline }
        return names.last { $0.hasSuffix(".service") }.map { String($0.dropLast(".service".count)) }
    }

    package static func arguments(of pid: pid_t) -> [String] {
        let bytes = (try? GivenFile(path: "/proc/\(pid)/cmdline").bytes) ?? []
        return bytes.split(separator: 0).map { String(decoding: $0, as: UTF8.self) }
    }

    /// A field, numbered as in proc(5). The second one is a name in parentheses.
    package static func field(_ number: Int, of pid: String) -> String? {
        let status = (try? GivenFile(path: "/proc/\(pid)/stat").bytes) ?? []
        let fields = status.split { $0 == UInt8(ascii: ")") }.last?.split { $0 == UInt8(ascii: " ") }
        return fields?.dropFirst(number - 3).first.map { String(decoding: $0, as: UTF8.self) }
    }
}

extension timespec {
    package var seconds: Double { Double(tv_sec) + Double(tv_nsec) / 1e9 }
}
