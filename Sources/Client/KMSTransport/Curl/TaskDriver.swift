// SPDX-License-Identifier: Apache-2.0
internal import CCurl
internal import CTaskScheduler
import Glibc
internal import KMSSupport

/// The driver for tasks (`task_thread.h`). They share one multi handle, so a connection costs one descriptor.
///
/// Connections, TLS sessions and addresses stay in a share handle of this driver alone. In the multi handle's caches,
/// libcurl would reuse them for a slot with another trust store, which it cannot compare.
final class TaskDriver: TransferDriver {
    private let multi: TaskMulti
    private let easy: UnsafeMutableRawPointer
    private let share: UnsafeMutableRawPointer
    /// The task that runs the current transfer.
    @exclusivity(unchecked) private var task: UnsafeMutableRawPointer?
    /// The sockets that libcurl waits for. Another task can change them at any wait.
    @exclusivity(unchecked) private var watched: [pollfd] = []
    /// The sockets of the last wait, with their events.
    @exclusivity(unchecked) private var polled: [pollfd] = []
    @exclusivity(unchecked) private var result: CURLcode?

    /// Returns nil if memory is short.
    init?(_ easy: UnsafeMutableRawPointer) {
        guard let multi = TaskMulti.current(), let share = curl_share_init() else { return nil }
        let caches = [CURL_LOCK_DATA_CONNECT, CURL_LOCK_DATA_SSL_SESSION, CURL_LOCK_DATA_DNS]
        guard caches.allSatisfy({ CCurl_share(share, $0) == CURLSHE_OK }),
            CCurl_setopt_pointer(easy, CURLOPT_SHARE, share) == CURLE_OK
        else {
            curl_share_cleanup(share)
            return nil
        }
        self.multi = multi
        self.easy = easy
        self.share = share
    }

    func begin() -> Bool {
        (task, result) = (task_self(), nil)
        watched.removeAll(keepingCapacity: true)
        polled.removeAll(keepingCapacity: true)
        return multi.add(easy, for: self)
    }

    func advance() -> CURLcode? {
        var isTimeout = true
        for socket in polled where socket.revents != 0 && result == nil {
            isTimeout = false
            guard multi.act(on: socket.fd, TaskDriver.events(socket.revents)) else { return CURLE_OUT_OF_MEMORY }
        }
        if isTimeout, result == nil, !multi.act(on: curl_socket_t(-1), 0) { return CURLE_OUT_OF_MEMORY }
        return result
    }

    func wait(milliseconds: Int) -> Int32 {
        let timeout = min(multi.timeout ?? milliseconds, milliseconds)
        polled.removeAll(keepingCapacity: true)
        guard timeout > 0 else { return 0 }
        for socket in watched { polled.append(socket) }
        return polled.withUnsafeMutableBufferPointer {
            Gate.wait(for: $0.baseAddress, count: $0.count, milliseconds: timeout)
        }
    }

    func close(_ sockets: [Int32]) {
        for socket in sockets { _ = multi.act(on: socket, CURL_CSELECT_IN) }
    }

    func end() {
        multi.remove(easy)
        task = nil
    }

    func destroy() { curl_share_cleanup(share) }

    // MARK: Called by TaskMulti, from any task

    func watch(_ socket: Int32, for what: Int32) {
        watched.removeAll { $0.fd == socket }
        var events: Int32 = 0
        if what & CURL_POLL_IN != 0 { events |= POLLIN }
        if what & CURL_POLL_OUT != 0 { events |= POLLOUT }
        if what != CURL_POLL_REMOVE, events != 0 {
            watched.append(pollfd(fd: socket, events: Int16(events), revents: 0))
        }
        wake()
    }

    func finish(with code: CURLcode) {
        result = code
        wake()
    }

    func wake() { task_wake(task) }

    private static func events(_ happened: Int16) -> Int32 {
        var events: Int32 = 0
        if Int32(happened) & POLLIN != 0 { events |= CURL_CSELECT_IN }
        if Int32(happened) & POLLOUT != 0 { events |= CURL_CSELECT_OUT }
        if Int32(happened) & (POLLERR | POLLHUP | POLLNVAL) != 0 { events |= CURL_CSELECT_ERR }
        return events
    }
}
