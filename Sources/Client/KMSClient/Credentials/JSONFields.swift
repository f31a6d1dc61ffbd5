// SPDX-License-Identifier: Apache-2.0
internal import KMSSupport

/// A JSON string that is zeroed when dropped.
struct SecretField: Decodable {
    let value: Secret

    init(from decoder: any Decoder) throws {
        var text = try decoder.singleValueContainer().decode(String.self)
        value = text.withUTF8 { bytes in
            // The decoder has created this string for this call alone.
            defer { Secret.wipe(UnsafeMutableRawBufferPointer(mutating: UnsafeRawBufferPointer(bytes))) }
            return Secret(UnsafeRawBufferPointer(bytes))
        }
    }
}

/// A JSON integer that may be written as a string.
struct IntegerField: Decodable {
    let value: Int64

    init(from decoder: any Decoder) throws {
        let field = try decoder.singleValueContainer()
        value = try (try? field.decode(String.self)).flatMap { Int64($0) } ?? field.decode(Int64.self)
    }
}
