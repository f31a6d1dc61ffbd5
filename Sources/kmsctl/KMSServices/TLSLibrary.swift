// SPDX-License-Identifier: Apache-2.0
import CProcess
import CommandSupport
import Glibc
import KMSSupport

/// The library with which a running program makes its handshakes. Only OpenSSL 3 and later read a key reference.
package enum TLSLibrary {
    case openSSL
    case other(String)
    /// It has none that kmsctl knows, or starts another program for each connection.
    case none
    case unreadable

    /// A library that the program names itself counts first, because its other libraries can bring in OpenSSL.
    package init(ofProcess pid: pid_t) {
        guard let maps = try? GivenFile(path: "/proc/\(pid)/maps", limit: 64 << 20).bytes,
            let program = try? GivenFile(path: "/proc/\(pid)/exe", limit: 512 << 20).bytes
        else {
            self = .unreadable
            return
        }
        func has(_ word: String, in bytes: [UInt8]) -> Bool {
            // Swift's own search takes seconds for a large program.
            bytes.withUnsafeBytes { memmem($0.baseAddress, $0.count, word, word.utf8.count) != nil }
        }
        func hasOpenSSL(in bytes: [UInt8]) -> Bool { has("libssl.so.3", in: bytes) || has("libssl.so.4", in: bytes) }
        let others = [
            ("libgnutls.so", "GnuTLS"), ("libssl3.so", "NSS"), ("libmbedtls.so", "Mbed TLS"),
            ("libwolfssl.so", "wolfSSL"),
            ("libssl.so.1", "OpenSSL 1"),
        ]
        if hasOpenSSL(in: program) {
            self = .openSSL
        } else if let other = others.first(where: { has($0.0, in: program) }) {
            self = .other(other.1)
        } else {
            // A static OpenSSL 3 has the name of this variable.
            self = hasOpenSSL(in: maps) || has("OPENSSL_MODULES", in: program) ? .openSSL : .none
        }
    }

    func check(_ request: ServiceRequest) throws {
        let proxy = "End TLS in NGINX or HAProxy, or keep its key file and renewal."
        switch self {
        case .other(let name):
            throw CommandFailure(
                .refused, "\(request.program) uses \(name), which reads no key reference", remedy: proxy)
        case .none where !request.isNewListener:
            throw CommandFailure(
                .refused, "\(request.program) does not use OpenSSL, so it reads no key reference",
                remedy: proxy + " If it starts a program with OpenSSL for each connection, add --new-listener.")
        case .openSSL, .none, .unreadable: break
        }
    }
}
