// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSSupport

/// A TCP socket that accepts connections.
package struct Listener {
    package struct Process: Hashable {
        package let name: String
        package let user: uid_t

        package init(name: String, user: uid_t) {
            self.name = name
            self.user = user
        }
    }

    /// Where a client on this machine reaches it.
    package let host: String
    package let port: UInt16
    /// The processes that have it open, as far as this user can see them.
    package var processes: Set<Process> = []
    package var processIDs: Set<pid_t> = []
    /// Their systemd units, without the suffix.
    package var units: Set<String> = []
    /// What a descriptor in /proc leads to.
    package var link: String = ""

    package var address: String { "\(host):\(port)" }

    package init(host: String, port: UInt16) {
        self.host = host
        self.port = port
    }

    package static func all() -> [Listener] {
        var owners: [String: Set<Process>] = [:]
        var ids: [String: Set<pid_t>] = [:]
        for pid in (try? GivenFile.names(inFolder: "/proc")) ?? [] {
            guard let id = pid_t(pid), let (process, parentID) = process(pid) else { continue }
            // HAProxy's master loads the keys as root, and keeps no socket.
            let parent = Self.process(parentID).map(\.0).flatMap { $0.name == process.name ? $0 : nil }
            for descriptor in (try? GivenFile.names(inFolder: "/proc/\(pid)/fd")) ?? [] {
                if let link = Path.link(at: "/proc/\(pid)/fd/\(descriptor)") {
                    owners[link, default: []].formUnion([process, parent ?? process])
                    if process.name != "systemd" { ids[link, default: []].insert(id) }
                }
            }
        }
        return (all(in: "/proc/self/net/tcp") + all(in: "/proc/self/net/tcp6")).map { found in
            var listener = found
            listener.processes = owners[found.link] ?? []
            listener.processIDs = ids[found.link] ?? []
            listener.units = Set(listener.processIDs.sorted().prefix(1).compactMap(ProcessStatus.unit))
            return listener
        }
    }

    private static func process(_ pid: String) -> (Process, parentID: String)? {
        guard let status = try? GivenFile(path: "/proc/\(pid)/status").bytes else { return nil }
        let rows = String(decoding: status, as: UTF8.self).split(separator: "\n").map { $0.split(separator: "\t") }
        func value(_ field: String) -> Substring? { rows.first { $0.first?.description == field }?.dropFirst().first }
        guard let name = value("Name:"), let user = value("Uid:").flatMap({ uid_t($0) }) else { return nil }
        return (Process(name: String(name), user: user), String(value("PPid:") ?? ""))
    }

    /// Reads a table of proc_net(5). The kernel lists the listening sockets first, so a busy server's table is not read whole.
    package static func all(in path: String) -> [Listener] {
        guard let file = fopen(path, "re") else { return [] }
        defer { fclose(file) }
        var listeners: [Listener] = []
        var line = [CChar](repeating: 0, count: 512)
        while fgets(&line, Int32(line.count), file) != nil {
            let text = String(decoding: line.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
            let fields = text.split(separator: " ")
            guard fields.count > 9, let port = UInt16(fields[1].suffix(4), radix: 16) else { continue }
            let listenState = "0A"
            guard fields[3] == listenState else { break }
            var listener = Listener(host: host(fields[1].dropLast(5)), port: port)
            listener.link = "socket:[\(fields[9])]"
            listeners.append(listener)
        }
        return listeners
    }

    /// - Parameter digits: the address as 32-bit words in hexadecimal.
    private static func host(_ digits: Substring) -> String {
        let words = stride(from: 0, to: digits.count, by: 8).map {
            UInt32(digits.dropFirst($0).prefix(8), radix: 16) ?? 0
        }
        let isIPv4 = words.count == 1
        guard words.contains(where: { $0 != 0 }), isIPv4 || words.count == 4 else {
            return isIPv4 ? "127.0.0.1" : "[::1]"
        }
        var buffer = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
        inet_ntop(isIPv4 ? AF_INET : AF_INET6, words, &buffer, socklen_t(buffer.count))
        let text = String(decoding: buffer.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
        return isIPv4 ? text : "[\(text)]"
    }
}
