// SPDX-License-Identifier: Apache-2.0
internal import Glibc

/// The two kinds of audit records, which have separate retention.
///
/// Stored records have no field for it, so the kind follows from the message. An unknown message is a management record.
package enum AuditKind: String, Sendable {
    /// What clients of a site, a web server's credential, or unauthenticated clients of kmsd can cause in bulk.
    case routine
    /// Changes, exports, approvals, users' logins, and refusals of anything but a key's use.
    case management

    /// - Parameter hasObject: whether the record has an `object_id`.
    package init(message: String, hasObject: Bool) {
        var message: String = message
        self = message.withUTF8 { Self.isRoutine($0, hasObject: hasObject) } ? .routine : .management
    }

    /// The kind of a stored record. Decoding each record of an archive would take ten times as long.
    package init(json: ArraySlice<UInt8>) {
        self = json.withUnsafeBufferPointer { json in
            // A quotation mark inside a string is escaped, so these patterns match only a field.
            guard let start = Self.end(of: #""message":""#, in: json) else { return .management }
            let hasObject: Bool = Self.end(of: #""object_id":""#, in: json) != nil
            let isRoutine: Bool = Self.string(startingAt: json[start...]).withUnsafeBufferPointer {
                Self.isRoutine($0, hasObject: hasObject)
            }
            return isRoutine ? .routine : .management
        }
    }

    private static func isRoutine(_ message: UnsafeBufferPointer<UInt8>, hasObject: Bool) -> Bool {
        let isByApp: Bool = message.starts(with: "App \"".utf8)
        guard isByApp || message.starts(with: "User \"".utf8) else {
            // Only a client that knows the password can cause such a failure.
            if AuditVerb.Opening.loginFailed.begins(message) { return end(of: "(correct password", in: message) == nil }
            return AuditVerb.Opening.archived.begins(message) || AuditVerb.Opening.archiveDeleted.begins(message)
        }
        guard let (verb, subject) = AuditVerb.parse(message) else { return false }
        return verb.kind(subject: subject, isByApp: isByApp, hasObject: hasObject) == .routine
    }

    /// The index after the first occurrence of a pattern.
    private static func end(of pattern: StaticString, in bytes: UnsafeBufferPointer<UInt8>) -> Int? {
        let length: Int = pattern.utf8CodeUnitCount
        guard let base = bytes.baseAddress, bytes.count >= length else { return nil }
        for index in 0...bytes.count - length
        where base[index] == pattern.utf8Start[0] && memcmp(base + index, pattern.utf8Start, length) == 0 {
            return index + length
        }
        return nil
    }

    /// The content of a JSON string. Only quotation marks, slashes and backslashes are decoded correctly.
    private static func string(startingAt json: Slice<UnsafeBufferPointer<UInt8>>) -> [UInt8] {
        var rest: Slice<UnsafeBufferPointer<UInt8>> = json
        var bytes: [UInt8] = []
        bytes.reserveCapacity(128)
        while let byte = rest.popFirst(), byte != UInt8(ascii: "\"") {
            bytes.append(byte == UInt8(ascii: "\\") ? rest.popFirst() ?? byte : byte)
        }
        return bytes
    }
}
