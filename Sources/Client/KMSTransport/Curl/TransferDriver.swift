// SPDX-License-Identifier: Apache-2.0
internal import CCurl
internal import KMSSupport

/// Runs the transfers of one easy handle, one at a time, and keeps its connection between them. Used inside `CurlScope`.
protocol TransferDriver: AnyObject {
    /// Starts a transfer; false if memory is short.
    func begin() -> Bool

    /// Does what can be done without waiting, and returns the result once the transfer has one.
    func advance() -> CURLcode?

    /// Waits outside the fork gate, at most until libcurl's next timeout. Returns the number of sockets with events.
    func wait(milliseconds: Int) -> Int32

    /// Lets libcurl close the sockets of connections that were shut down.
    func close(_ sockets: [Int32])

    /// Ends the transfer, whether it is complete or not.
    func end()

    /// Closes the connection. The easy handle must be freed before.
    func destroy()
}

/// The driver for a thread that can block. It has a multi handle of its own, which costs two more descriptors.
final class ThreadDriver: TransferDriver {
    private let multi: UnsafeMutableRawPointer
    private let easy: UnsafeMutableRawPointer

    /// Returns nil if memory is short.
    init?(_ easy: UnsafeMutableRawPointer) {
        guard let multi = curl_multi_init() else { return nil }
        self.multi = multi
        self.easy = easy
        // One connection per handle: a new one replaces the old one instead of joining it.
        _ = CCurl_multi_setopt_long(multi, CURLMOPT_MAXCONNECTS, 1)
    }

    func begin() -> Bool { curl_multi_add_handle(multi, easy) == CURLM_OK }

    func advance() -> CURLcode? {
        var count: Int32 = 0
        guard curl_multi_perform(multi, &count) == CURLM_OK else { return CURLE_OUT_OF_MEMORY }
        guard count == 0 else { return nil }
        while let message = curl_multi_info_read(multi, &count) {
            if message.pointee.msg == CURLMSG_DONE, message.pointee.easy_handle == easy {
                return message.pointee.data.result
            }
        }
        return CURLE_RECV_ERROR
    }

    func wait(milliseconds: Int) -> Int32 {
        var count: Int32 = 0
        // libcurl only reads this handle's own state here, so a fork by another thread finds nothing half-done.
        Gate.outside { _ = curl_multi_poll(multi, nil, 0, Int32(clamping: milliseconds), &count) }
        return count
    }

    func close(_ sockets: [Int32]) {
        var running: Int32 = 0
        curl_multi_perform(multi, &running)
    }

    func end() { curl_multi_remove_handle(multi, easy) }

    func destroy() { curl_multi_cleanup(multi) }
}
