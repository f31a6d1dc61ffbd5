// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSServing
import KMSSupport

/// The master process of a running NGINX.
package struct NginxProcess {
    package let pid: pid_t

    /// Returns nil unless the configuration's PID file names a running process.
    package init?(_ configuration: NginxConfiguration) { self.init(pidFile: configuration.pidFile) }

    package init?(pidFile: String) {
        guard let text = try? GivenFile(path: pidFile).bytes,
            let pid = pid_t(String(decoding: text.prefix { $0 > 32 }, as: UTF8.self)), pid > 0,
            kill(pid, 0) == 0 || errno == EPERM
        else { return nil }
        self.pid = pid
    }

    /// The process IDs of the workers that accept connections. A successful reload replaces all of them.
    package var workers: Set<String> {
        let processes = ((try? GivenFile.names(inFolder: "/proc")) ?? []).filter { pid_t($0) != nil }
        // qemu's emulation hides process titles: each child has the master's command line.
        let master = String(decoding: read(String(pid), "cmdline"), as: UTF8.self)
        let isEmulated = master.contains("qemu") && master.contains("nginx") && !master.hasPrefix("nginx: ")
        return Set(
            processes.filter { process in
                guard ProcessStatus.field(4, of: process) == String(pid) else { return false }
                let title = String(decoding: read(process, "cmdline"), as: UTF8.self)
                return isEmulated || (title.contains("worker process") && !title.contains("shutting down"))
            })
    }

    /// When the oldest worker started, in seconds since 1970. NGINX had read its configuration by then.
    var workersStartTime: Double? { ProcessStatus.startTime(ofOldest: workers) }
    /// When the master process started, and read the module's settings.
    var startTime: Double? { ProcessStatus.startTime(ofOldest: [String(pid)]) }

    /// The libraries that it runs, but that were replaced or deleted since. Only its own user and root can tell.
    package var replacedLibraries: [String] {
        mappedLibraries.filter { $0.hasSuffix(Self.deletedSuffix) }.map {
            String($0.dropLast(Self.deletedSuffix.count))
        }
    }

    /// The paths of the libraries that it has loaded.
    package var libraries: [String] { mappedLibraries.map { $0.replacing(Self.deletedSuffix, with: "") } }

    /// The third field of its SELinux context, USER:ROLE:TYPE:LEVEL.
    var seLinuxType: Substring? {
        let context = String(decoding: read(String(pid), "attr/current").prefix { $0 != 0 }, as: UTF8.self)
        return context.split(separator: ":").dropFirst(2).first
    }

    private static var deletedSuffix: String { " (deleted)" }

    private var mappedLibraries: [String] {
        let mappings = String(decoding: read(String(pid), "maps"), as: UTF8.self).split(separator: "\n")
        return mappings.map { String($0.drop { $0 != "/" }) }.filter { $0.fileName.contains(".so") }.unique
    }

    private func read(_ process: String, _ name: String) -> [UInt8] {
        (try? GivenFile(path: "/proc/\(process)/\(name)").bytes) ?? []
    }
}
