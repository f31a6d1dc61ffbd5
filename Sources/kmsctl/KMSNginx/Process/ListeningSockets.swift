// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSServing
import KMSSupport

/// Compares the `listen` lines with the TCP sockets of the machine.
///
/// `nginx -t` ignores an address that is in use, because the running NGINX normally has it.
package struct ListeningSockets {
    /// The addresses that a reload or a start could not bind, because another program listens on them.
    package private(set) var takenAddresses: [String] = []

    /// Returns nil if NGINX is not running, or if this user cannot see its sockets.
    package init?(_ configuration: NginxConfiguration) {
        guard let master = NginxProcess(configuration),
            let descriptors = try? GivenFile.names(inFolder: "/proc/\(master.pid)/fd")
        else { return nil }
        let ownSockets = Set(descriptors.compactMap { Path.link(at: "/proc/\(master.pid)/fd/\($0)") })
        guard !ownSockets.isEmpty else { return nil }
        let sockets = ["tcp", "tcp6"].flatMap { Listener.all(in: "/proc/\(master.pid)/net/\($0)") }
        // An address on one of NGINX's own ports cannot be told from NGINX's sockets by a test.
        let ownPorts = Set(sockets.filter { ownSockets.contains($0.link) }.map(\.port))
        let otherPorts = Set(sockets.map(\.port)).subtracting(ownPorts)
        takenAddresses = configuration.tcpAddresses.filter { address in
            guard let port = NginxConfiguration.port(of: address), otherPorts.contains(port) else { return false }
            return SocketAddress(address.replacing("*", with: "0.0.0.0"))?.isInUse == true
        }
    }
}

extension NginxConfiguration {
    fileprivate var tcpAddresses: [String] {
        let lines = arguments(of: "listen").filter { !$0.contains("quic") && !$0.contains("udp") }
        return lines.compactMap(\.first).map(Self.address(ofListen:)).unique
    }
}
