// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSSupport

/// The master process of a running NGINX.
package struct NginxProcess {
    package let pid: pid_t

    /// Returns nil unless the configuration's PID file names a running process.
    package init?(_ configuration: NginxConfiguration) {
        guard let text = try? GivenFile(path: configuration.pidFile).bytes,
            let pid = pid_t(String(decoding: text.prefix { $0 > 32 }, as: UTF8.self)), pid > 0,
            kill(pid, 0) == 0 || errno == EPERM
        else { return nil }
        self.pid = pid
    }

    /// The process IDs of the workers that accept connections. A successful reload replaces all of them.
    package var workers: Set<String> {
        func read(_ process: String, _ name: String) -> [UInt8] {
            (try? GivenFile(path: "/proc/\(process)/\(name)").bytes) ?? []
        }
        let processes = ((try? GivenFile.names(inFolder: "/proc")) ?? []).filter { pid_t($0) != nil }
        // qemu's emulation hides process titles: each child has the master's command line.
        let master = String(decoding: read(String(pid), "cmdline"), as: UTF8.self)
        let isEmulated = master.contains("qemu") && master.contains("nginx") && !master.hasPrefix("nginx: ")
        return Set(
            processes.filter { process in
                // The state and the parent follow the name in parentheses.
                let fields = read(process, "stat").split { $0 == UInt8(ascii: ")") }.last?.split { $0 == 32 }
                guard fields?.dropFirst().first?.elementsEqual(String(pid).utf8) == true else { return false }
                let title = String(decoding: read(process, "cmdline"), as: UTF8.self)
                return isEmulated || (title.contains("worker process") && !title.contains("shutting down"))
            })
    }
}

extension NginxConfiguration {
    package var pidFile: String { values(of: "pid").first ?? "/run/nginx.pid" }
}
