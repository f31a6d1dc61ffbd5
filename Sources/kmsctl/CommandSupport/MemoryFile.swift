// SPDX-License-Identifier: Apache-2.0
import CProcess
import Glibc

/// A file without a name for a child's input or output. It works when every disk is full.
package final class MemoryFile {
    let descriptor: CInt

    /// MFD_CLOEXEC of memfd_create(2).
    private static var closeOnExec: UInt32 { 1 }
    private static var maxTextBytes: Int { 1 << 20 }

    package init(_ text: String = "") throws(CommandFailure) {
        descriptor = memfd_create("kmsctl", Self.closeOnExec)
        guard descriptor >= 0, pwrite(descriptor, text, text.utf8.count, 0) == text.utf8.count else {
            throw CommandFailure(.cannotCreate, "cannot create a file in memory: \(String(cString: strerror(errno)))")
        }
    }

    deinit { close(descriptor) }

    /// The start of its content.
    var text: String {
        let size = min(max(lseek(descriptor, 0, SEEK_END), 0), Self.maxTextBytes)
        var bytes = [UInt8](repeating: 0, count: size)
        let count = pread(descriptor, &bytes, size, 0)
        return String(decoding: bytes.prefix(max(count, 0)), as: UTF8.self)
    }
}
