// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSChains
import KMSTransport

/// The address of a TCP or Unix socket.
package struct SocketAddress: RawRepresentable, Hashable, Codable, Sendable {
    package let text: String
    private let family: CInt
    private let bytes: [UInt8]

    private static var timeoutSeconds: Int { 10 }

    /// Reads `HOST:PORT`, `[IPV6]:PORT` or `unix:PATH`.
    package init?(_ text: String) {
        self.text = text
        if text.hasPrefix("unix:") {
            family = AF_UNIX
            bytes = withUnsafeBytes(of: sa_family_t(AF_UNIX)) { Array($0) } + text.utf8.dropFirst(5) + [0]
            return
        }
        var list: UnsafeMutablePointer<addrinfo>?
        guard let target = try? HostAndPort(text), getaddrinfo(target.host, String(target.port), nil, &list) == 0,
            let first = list?.pointee
        else { return nil }
        defer { freeaddrinfo(list) }
        let entry = sequence(first: first) { $0.ai_next?.pointee }.first { $0.ai_family == AF_INET } ?? first
        family = entry.ai_family
        bytes = Array(UnsafeRawBufferPointer(start: entry.ai_addr, count: Int(entry.ai_addrlen)))
    }

    /// Nil for a Unix socket.
    package var port: UInt16? { family == AF_UNIX ? nil : try? HostAndPort(text).port }

    package init?(rawValue: String) { self.init(rawValue) }

    package var rawValue: String { text }

    /// Whether this machine has the address now. A standby server can listen on a floating address that it lacks.
    package var isLocal: Bool {
        if family == AF_UNIX || (family == AF_INET && bytes[4] == 127) { return true }
        // This sends nothing. The source of a route to a local address is that address.
        guard let socket = connect(SOCK_DGRAM) else { return false }
        defer { close(socket) }
        var (source, length) = (bytes, socklen_t(bytes.count))
        let status = source.withUnsafeMutableBytes {
            getsockname(socket, $0.assumingMemoryBound(to: sockaddr.self).baseAddress, &length)
        }
        // Family and port come first.
        return status == 0 && source.dropFirst(4) == bytes.dropFirst(4)
    }

    /// Whether a socket with NGINX's options cannot be bound to the address. The test does not listen.
    package var isInUse: Bool {
        let socket = openSocket(family: family, type: CInt(SOCK_STREAM.rawValue), protocol: 0)
        guard socket >= 0 else { return false }
        defer { close(socket) }
        var on = CInt(1)
        let size = socklen_t(MemoryLayout<CInt>.size)
        setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, size)
        if family == AF_INET6 { setsockopt(socket, CInt(IPPROTO_IPV6), IPV6_V6ONLY, &on, size) }
        let status = bytes.withUnsafeBytes {
            bind(socket, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count))
        }
        return status != 0 && errno == EADDRINUSE
    }

    /// Returns a blocking socket with timeouts. After nil, errno has the cause.
    package func connect(_ type: __socket_type) -> CInt? {
        let socket = openSocket(family: family, type: CInt(type.rawValue), protocol: 0)
        guard socket >= 0 else { return nil }
        var timeout = timeval(tv_sec: Self.timeoutSeconds, tv_usec: 0)
        for option in [SO_RCVTIMEO, SO_SNDTIMEO] {
            setsockopt(socket, SOL_SOCKET, option, &timeout, socklen_t(MemoryLayout<timeval>.size))
        }
        let status = bytes.withUnsafeBytes {
            Glibc.connect(socket, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count))
        }
        guard status != 0 else { return socket }
        close(socket)
        return nil
    }
}
