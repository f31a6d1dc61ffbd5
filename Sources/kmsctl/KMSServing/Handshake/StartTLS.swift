// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSSupport

/// What a client says in plain text before its handshake.
package enum StartTLS: String, Codable, CaseIterable, Sendable {
    case smtp, imap, pop3, sieve, postgres

    /// Each request, and how its answer begins.
    private var dialog: [(request: [UInt8], answer: String)] {
        switch self {
        case .smtp: [([], "220 "), (Array("EHLO localhost\r\n".utf8), "250 "), (Array("STARTTLS\r\n".utf8), "220 ")]
        case .imap: [([], "* OK"), (Array("a STARTTLS\r\n".utf8), "a OK")]
        case .pop3: [([], "+OK"), (Array("STLS\r\n".utf8), "+OK")]
        case .sieve: [([], "OK"), (Array("STARTTLS\r\n".utf8), "OK")]
        // The length and the code of an SSLRequest.
        case .postgres: [([0, 0, 0, 8, 0x04, 0xD2, 0x16, 0x2F], "S")]
        }
    }

    func negotiate(on socket: CInt) throws(TLSProbe.Failure) {
        for (request, expected) in dialog {
            guard writeAll(request, to: socket) else { throw .init(reason: "the server closed the connection") }
            let answer = try answer(from: socket, expecting: expected)
            guard answer.hasPrefix(expected) else {
                throw .init(reason: "the server refuses STARTTLS for \(rawValue): \(answer.prefix(80))")
            }
        }
    }

    /// The last line of the next answer. It reads no byte beyond, because that is the handshake's.
    private func answer(from socket: CInt, expecting expected: String) throws(TLSProbe.Failure) -> String {
        var line: [UInt8] = []
        var byte: UInt8 = 0
        for _ in 0..<16_384 {
            errno = 0
            guard read(socket, &byte, 1) == 1 else {
                throw .init(reason: "the server does not answer in \(rawValue)", isTimeout: errno == EAGAIN)
            }
            if byte != 0x0D, byte != 0x0A { line.append(byte) }
            guard byte == 0x0A || self == .postgres else { continue }
            let text = String(decoding: line, as: UTF8.self)
            let continues = text.dropFirst(3).first == "-" || text.hasPrefix("* ") || text.hasPrefix("\"")
            if text.hasPrefix(expected) || !continues { return text }
            line = []
        }
        throw .init(reason: "the server's answer is too long for \(rawValue)")
    }
}
