// SPDX-License-Identifier: Apache-2.0
internal import Glibc
internal import NIOCore

/// Sends each line to systemd's journal as one entry. It has its own socket, because a full standard error would block kmsd's log.
final class JournalTarget: AuditTarget {
    /// A datagram must fit into the socket's buffer, which has 208 KiB by default.
    let maxLine: Int = 128 << 10
    let openCount: Int = 1

    private let path: String
    private var descriptor: CInt = -1

    init(path: String) { self.path = path }

    deinit { if descriptor >= 0 { close(descriptor) } }

    func prepare() throws(TargetFailure) {
        guard descriptor < 0 else { return }
        descriptor = socket(AF_UNIX, CInt(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw TargetFailure(cannot: "create a socket", errno) }
        var timeout = timeval(tv_sec: 1, tv_usec: 0)
        setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &timeout, socklen_t(MemoryLayout<timeval>.size))
    }

    func write(_ line: [UInt8]) throws(TargetFailure) {
        guard let address = try? SocketAddress(unixDomainSocketPath: path) else {
            throw TargetFailure(cannot: "write to \(path)", ENAMETOOLONG)
        }
        // JSON escapes line breaks, so a record cannot add a field.
        let entry: [UInt8] =
            Array("SYSLOG_IDENTIFIER=kmsd-audit\nPRIORITY=6\nMESSAGE=".utf8) + line + [UInt8(ascii: "\n")]
        let code: CInt = address.withSockAddr {
            sendto(descriptor, entry, entry.count, 0, $0, socklen_t($1)) < 0 ? errno : 0
        }
        guard code == 0 else { throw TargetFailure(cannot: "write to \(path)", code) }
    }

    func flush() {}
}
