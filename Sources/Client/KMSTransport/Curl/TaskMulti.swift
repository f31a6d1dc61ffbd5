// SPDX-License-Identifier: Apache-2.0
internal import CCurl
internal import KMSSupport

/// The multi handle that all tasks of a process share. Only the task thread uses it.
///
/// Each task waits for its own sockets. libcurl also runs the due timers of other transfers in every call, so their
/// tasks are woken when their sockets change or their result is ready.
final class TaskMulti {
    private let multi: UnsafeMutableRawPointer
    private let generation = Gate.generation
    @exclusivity(unchecked) private var drivers: [UnsafeMutableRawPointer: TaskDriver] = [:]

    /// Never released: a forked child must not close its parent's connections properly.
    @exclusivity(unchecked) nonisolated(unsafe) private static var shared: Unmanaged<TaskMulti>?

    /// Returns nil if memory is short.
    static func current() -> TaskMulti? {
        if let shared = shared?.takeUnretainedValue(), shared.generation == Gate.generation { return shared }
        guard let created = TaskMulti() else { return nil }
        shared = .passRetained(created)
        return created
    }

    private init?() {
        guard let multi = curl_multi_init() else { return nil }
        self.multi = multi
        // The limit applies to the connection cache of each driver: a new connection replaces its old one.
        guard CCurl_multi_setopt_long(multi, CURLMOPT_MAXCONNECTS, 1) == CURLM_OK,
            CCurl_multi_setopt_events(multi, socketCallback, Unmanaged.passUnretained(self).toOpaque()) == CURLM_OK
        else {
            curl_multi_cleanup(multi)
            return nil
        }
    }

    /// Milliseconds until the first timer of any transfer is due.
    var timeout: Int? {
        var milliseconds = -1
        curl_multi_timeout(multi, &milliseconds)
        return milliseconds < 0 ? nil : milliseconds
    }

    func add(_ easy: UnsafeMutableRawPointer, for driver: TaskDriver) -> Bool {
        guard curl_multi_add_handle(multi, easy) == CURLM_OK else { return false }
        drivers[easy] = driver
        return true
    }

    func remove(_ easy: UnsafeMutableRawPointer) {
        drivers[easy] = nil
        curl_multi_remove_handle(multi, easy)
        // Only the task that called libcurl last knows the first timer, so another task must take over.
        if !drivers.isEmpty, let timeout, timeout < ConnectionSockets.lookMilliseconds { drivers.first?.value.wake() }
    }

    /// Reports events of a socket, or with -1 a timeout. Returns false if memory is short.
    func act(on socket: curl_socket_t, _ events: Int32) -> Bool {
        var count: Int32 = 0
        let code = curl_multi_socket_action(multi, socket, events, &count)
        while let message = curl_multi_info_read(multi, &count) {
            guard message.pointee.msg == CURLMSG_DONE, let easy = message.pointee.easy_handle else { continue }
            drivers[easy]?.finish(with: message.pointee.data.result)
        }
        return code == CURLM_OK
    }

    /// libcurl also reports sockets of its internal handles, which no task waits for.
    fileprivate func watch(_ socket: curl_socket_t, for what: Int32, of easy: UnsafeMutableRawPointer) {
        drivers[easy]?.watch(socket, for: what)
    }
}

/// CURLMOPT_SOCKETFUNCTION; the context is the `TaskMulti`.
private func socketCallback(
    easy: UnsafeMutableRawPointer?, socket: curl_socket_t, what: Int32, context: UnsafeMutableRawPointer?,
    socketContext: UnsafeMutableRawPointer?
) -> Int32 {
    if let context, let easy {
        Unmanaged<TaskMulti>.fromOpaque(context).takeUnretainedValue().watch(socket, for: what, of: easy)
    }
    return 0
}
