import ArgumentParser
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSModel
import KMSSupport

/// A secret key out of a file of nothing but its bytes, or their hexadecimal digits. Which of the two is said and never
/// guessed: 32 digits are a 16-byte AES key, or a 32-byte one.
enum SecretKeyFile {
    enum KeyType: String, WordArgument {
        case aes, des3, hmac, secret

        var object: ObjectType {
            switch self {
            case .aes: .aes
            case .des3: .des3
            case .hmac: .hmac
            case .secret: .secret
            }
        }

        /// Lengths in bytes; nil: any but 0.
        fileprivate var lengths: [Int]? {
            switch self {
            case .aes: [16, 24, 32]
            case .des3: [16, 24]
            case .hmac, .secret: nil
            }
        }
    }

    /// Type and value.
    ///
    /// - Parameter isHex: what the user says of the file; nil: nothing.
    static func read(_ path: String, type: KeyType, isHex: Bool?) throws -> SobjectRequest {
        var file = try InputFile.read(path, what: "the key", limit: 1 << 16)
        if file.isWorldReadable { SecretInput.warnAboutMode(path) }
        let text = try? file.text()
        let content = Secret(copying: &file.bytes)
        let key = isHex == true ? try decodeHex(text ?? content, path) : content
        guard !key.isEmpty else { throw CommandFailure(.input, "\(path) is empty") }
        if let lengths = type.lengths, !lengths.contains(key.count) {
            let possible = lengths.map { "\($0)" }.joined(separator: ", ")
            throw CommandFailure(
                .input, "\(path) has \(key.count) bytes; \(type.object.rawValue) keys have \(possible)",
                remedy: "Provide the raw key without a trailing newline, or use --hex for hexadecimal digits.")
        }
        if isHex == nil { try checkMeaning(of: key, text: text, type, path) }
        var request = SobjectRequest()
        request.objType = type.object
        request.value = key.withBytes { Data($0) }
        return request
    }

    /// A file of bytes that looks like text: is it the key, or does it only spell it?
    private static func checkMeaning(of key: Secret, text: Secret?, _ type: KeyType, _ path: String) throws {
        let digits = key.withBytes { Hex.decode($0)?.count }
        if let digits, let lengths = type.lengths, lengths.contains(digits) {
            throw CommandFailure(
                .input,
                "\(path) holds \(key.count) hexadecimal digits, which can be a key of \(digits) bytes or one of "
                    + "\(key.count)",
                remedy:
                    "Use --hex to decode the digits into \(digits) bytes, or --no-hex to use the"
                    + " text itself as the key."
            )
        }
        guard type.lengths == nil else { return }
        for part in parts(of: key, beside: text) {
            Output.note(
                "\(part) \(path) is part of the secret; write the file without it, or use --no-hex if this is intended")
        }
        if let digits = key.withBytes({ Hex.decode($0.filter { !isLineEnd($0) })?.count }), digits >= 16 {
            Output.note("the secret is the hexadecimal digits in \(path), not the bytes that they encode: see --hex")
        }
    }

    /// What a file of text has beside the text.
    private static func parts(of key: Secret, beside text: Secret?) -> [String] {
        guard let text, text.withBytes({ !$0.contains { $0 < 0x20 && !(0x09...0x0D).contains($0) || $0 == 0x7F } })
        else { return [] }
        var parts: [String] = []
        if text.count != key.count { parts.append("the byte order mark or UTF-16 encoding of") }
        if text.withBytes({ $0.last.map(isLineEnd) ?? false }) { parts.append("the trailing newline in") }
        return parts
    }

    private static func isLineEnd(_ byte: UInt8) -> Bool { byte == 0x0A || byte == 0x0D }

    /// White space around the digits and colons between them are skipped.
    private static func decodeHex(_ text: Secret, _ path: String) throws -> Secret {
        var digits: [UInt8] = []
        digits.reserveCapacity(text.count)
        text.withBytes { bytes in digits += bytes.lazy.filter { !" \t\r\n:".utf8.contains($0) } }
        defer { digits.withUnsafeMutableBytes { Secret.wipe($0) } }
        if var bytes = Hex.decode(digits) { return Secret(copying: &bytes) }
        guard digits.allSatisfy({ Hex.decode([$0, $0]) != nil }) else {
            throw CommandFailure(
                .input, "\(path) holds non-hexadecimal characters", remedy: "Omit --hex for a file of raw bytes.")
        }
        throw CommandFailure(.input, "\(path) has an odd number of hexadecimal digits")
    }
}
