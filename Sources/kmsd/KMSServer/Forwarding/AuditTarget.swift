// SPDX-License-Identifier: Apache-2.0
internal import Glibc

/// The value of `audit.forward`.
package enum AuditDestination: Sendable, Equatable {
    case file(String)
    case journal(socket: String)

    static var journalWord: String { "journal" }

    init(_ text: String) {
        self = text == Self.journalWord ? .journal(socket: "/run/systemd/journal/socket") : .file(text)
    }

    func makeTarget(dataDirectory: String) -> any AuditTarget {
        switch self {
        case .file(let path): FileTarget(path: path, dataDirectory: dataDirectory)
        case .journal(let socket): JournalTarget(path: socket)
        }
    }
}

/// A receiver of JSON lines. Only the forwarder's thread uses it.
protocol AuditTarget: AnyObject {
    /// The length in bytes of the longest line that it accepts.
    var maxLine: Int { get }

    /// How often it was opened. The lines that were not flushed before the last time may be lost.
    var openCount: Int { get }

    /// Comes before each series of lines.
    func prepare() throws(TargetFailure)
    /// Waits for about a second at most. After a failure, the caller passes the same line again.
    func write(_ line: [UInt8]) throws(TargetFailure)
    /// Succeeds once the written lines no longer depend on kmsd: a file has them on disk, and a pipe's reader has read them.
    func flush() throws(TargetFailure)
}

struct TargetFailure: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }

    init(cannot action: String, _ code: CInt) {
        description =
            "cannot \(action): " + (code == EAGAIN ? "its reader accepts no more" : String(cString: strerror(code)))
    }
}
