internal import CCurl
import Glibc
internal import KMSSupport

/// The sockets of one `CurlHandle`: none before its first connection, and more than one only while libcurl tries several
/// addresses.
///
/// Used by the thread that has the handle.
final class ConnectionSockets {
    private let registry: SocketRegistry
    @exclusivity(unchecked) private var descriptors: [Int32] = []
    /// The errno of a socket(2) that failed, else 0.
    @exclusivity(unchecked) var openError: Int32 = 0

    /// libcurl silently repeats a request on a new connection if a kept one ends without a response. This prevents it.
    @exclusivity(unchecked) var refusesNew: Bool = false
    /// When the latest socket was opened, on the clock of `Deadline.now`.
    @exclusivity(unchecked) private var openedAt: UInt64 = 0

    init(_ registry: SocketRegistry) { self.registry = registry }

    /// Whether there is a connection that neither side has ended.
    var isConnected: Bool {
        descriptors.contains { ConnectionSockets.state(of: $0).map { Int($0.tcpi_state) } == Int(TCP_ESTABLISHED) }
    }

    /// Whether libcurl would keep the connection. It drops one that has something to read, and since 8.17 one that is a
    /// day old.
    func isReusable(now: UInt64) -> Bool {
        guard descriptors.count == 1, now &- openedAt < 3_600_000_000_000 else { return false }
        var socket = pollfd(fd: descriptors[0], events: Int16(POLLIN), revents: 0)
        return poll(&socket, 1, 0) == 0
    }

    fileprivate func open(_ address: curl_sockaddr) -> Int32 {
        guard !refusesNew else { return -1 }
        let descriptor = registry.open(family: address.family, type: address.socktype, protocol: address.protocol)
        guard descriptor >= 0 else {
            openError = errno
            return descriptor
        }
        descriptors.append(descriptor)
        openedAt = Deadline.now
        // The multi handle of the tasks can close a socket after its handle has been freed.
        _ = Unmanaged.passRetained(self)
        return descriptor
    }

    fileprivate func close(_ descriptor: Int32) -> Int32 {
        let result = registry.close(descriptor)
        guard let index = descriptors.firstIndex(of: descriptor) else { return result }
        descriptors.remove(at: index)
        Unmanaged.passUnretained(self).release()
        return result
    }

    /// Ends all connections but one, and returns their sockets. libcurl closes them when it checks them next.
    func shutDown(except kept: Int32) -> [Int32] {
        var ended: [Int32] = []
        for descriptor in descriptors where descriptor != kept {
            shutdown(descriptor, Int32(SHUT_RDWR))
            ended.append(descriptor)
        }
        return ended
    }

    /// How long the other end may acknowledge nothing of what was sent, in milliseconds.
    private static var silenceMilliseconds: Int { 3_000 }

    /// How often a request that waits asks `isSilent`, in milliseconds.
    static var lookMilliseconds: Int { 500 }

    /// Whether the other end has acknowledged nothing for so long, although it had reason to: the host is not there, or a
    /// firewall has forgotten an idle connection. Without this a request would find out at its deadline only, too late
    /// for a new connection.
    ///
    /// A host that is there acknowledges, however long its KMS takes to answer or to read. That is why TCP_USER_TIMEOUT
    /// will not do: Linux counts it also while the other end's window is closed.
    ///
    /// - Parameter began: when the request that waits now began, on the clock of `Deadline.now`.
    func isSilent(since began: UInt64, now: UInt64 = Deadline.now) -> Bool {
        let limit = ConnectionSockets.silenceMilliseconds
        guard now > began, (now - began) / 1_000_000 >= UInt64(limit), !descriptors.isEmpty else { return false }
        return descriptors.allSatisfy { descriptor in
            guard let state = ConnectionSockets.state(of: descriptor) else { return false }
            // One probe of a closed window may be on its way just now.
            let isWaiting = state.tcpi_unacked > 0 && state.tcpi_retransmits > 0 || state.tcpi_probes > 1
            return isWaiting && Int(state.tcpi_last_ack_recv) >= limit
        }
    }

    private static func state(of descriptor: Int32) -> tcp_info? {
        var state = tcp_info()
        var size = socklen_t(MemoryLayout<tcp_info>.size)
        return getsockopt(descriptor, Int32(IPPROTO_TCP), TCP_INFO, &state, &size) == 0 ? state : nil
    }
}

/// CURLOPT_OPENSOCKETFUNCTION; the context is the `ConnectionSockets`.
func openSocketCallback(
    context: UnsafeMutableRawPointer?, purpose: curlsocktype, address: UnsafeMutablePointer<curl_sockaddr>?
) -> curl_socket_t {
    guard let context, let address else { return -1 }
    return Unmanaged<ConnectionSockets>.fromOpaque(context).takeUnretainedValue().open(address.pointee)
}

/// CURLOPT_CLOSESOCKETFUNCTION; the context is the `ConnectionSockets`.
func closeSocketCallback(context: UnsafeMutableRawPointer?, descriptor: curl_socket_t) -> Int32 {
    guard let context else { return close(descriptor) }
    let sockets = Unmanaged<ConnectionSockets>.fromOpaque(context).takeUnretainedValue()
    return withExtendedLifetime(sockets) { sockets.close(descriptor) }
}
