// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSAdmin
import KMSSupport
import KMSTransport

/// Collects what a program's provider sends for each of its signatures: 16 of the signature's bytes.
///
/// The old key file and the KMS have the same key, so a handshake alone cannot tell which has signed it.
package struct Receipts: ~Copyable {
    private static var length: Int { 16 }

    private let socket: CInt

    /// The abstract socket of the program with this folder.
    package static func name(for folder: String) -> String {
        "kms-pkcs11-" + ((try? Array(folder.utf8).sha256) ?? "").prefix(32)
    }

    /// Returns nil if another process keeps the socket. A second kmsctl has it only for one handshake.
    package init?(for folder: String, waitingUntil deadline: Deadline) {
        let socket = openSocket(family: AF_UNIX, type: CInt(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue), protocol: 0)
        guard socket >= 0 else { return nil }
        let address = withUnsafeBytes(of: sa_family_t(AF_UNIX)) { Array($0) } + [0] + Self.name(for: folder).utf8
        func isBound() -> Bool {
            address.withUnsafeBytes {
                bind(socket, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self), socklen_t($0.count)) == 0
            }
        }
        while !isBound() {
            guard errno == EADDRINUSE, !deadline.isOver else {
                close(socket)
                return nil
            }
            Gate.pause(milliseconds: 5)
        }
        listen(socket, SOMAXCONN)
        self.socket = socket
    }

    deinit { close(socket) }

    /// Whether one is for the signature in this message. The provider sends it before the program has that signature.
    package func include(_ message: [UInt8]) -> Bool {
        var receipt = [UInt8](repeating: 0, count: Self.length)
        // A busy program adds further ones meanwhile.
        for _ in 0...SOMAXCONN {
            let connection = accept(socket, nil, nil)
            guard connection >= 0 else { return false }
            let count = recv(connection, &receipt, Self.length, CInt(MSG_DONTWAIT))
            close(connection)
            if count == Self.length, message.firstRange(of: receipt) != nil { return true }
        }
        return false
    }
}
