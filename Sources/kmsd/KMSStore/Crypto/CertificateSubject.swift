internal import OpenSSLCrypto

/// Subjects as sorted lists of "OID=value", so that the order of the attributes does not matter. As bytes: to `String`,
/// texts are equal that an authority may have given to two different clients.
package enum CertificateSubject {
    /// The abbreviations that people write.
    private static var names: [String: String] {
        [
            "CN": "2.5.4.3", "SERIALNUMBER": "2.5.4.5", "C": "2.5.4.6", "L": "2.5.4.7", "ST": "2.5.4.8",
            "STREET": "2.5.4.9", "O": "2.5.4.10", "OU": "2.5.4.11", "DC": "0.9.2342.19200300.100.1.25",
            "UID": "0.9.2342.19200300.100.1.1", "EMAILADDRESS": "1.2.840.113549.1.9.1",
        ]
    }

    /// A DNS name without the difference between ASCII's upper and lower case, and no other.
    package static func folded(_ name: String) -> [UInt8] {
        name.utf8.map { (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains($0) ? $0 | 0x20 : $0 }
    }

    /// As an administrator would write them.
    ///
    /// - Parameter name: DER Name.
    package static func pairs(_ name: [UInt8]) -> [[String]] {
        NameAttribute.all(of: name)?.map { ["\($0.type)", $0.value] } ?? []
    }

    private static func sorted(_ entries: [String]) -> [[UInt8]]? {
        entries.isEmpty ? nil : entries.map { Array($0.utf8) }.sorted { $0.lexicographicallyPrecedes($1) }
    }

    static func oid(_ name: String) -> String? {
        if let known = names[name.uppercased()] { return known }
        return OID(untrusted: name)?.description
    }

    /// nil when a pair is none or the list is empty.
    package static func normalized(_ pairs: [[String]]) -> [[UInt8]]? {
        var entries: [String] = []
        for pair in pairs {
            guard pair.count == 2, let oid = oid(pair[0]) else { return nil }
            entries.append(oid + "=" + pair[1])
        }
        return sorted(entries)
    }

    /// - Parameter name: DER Name.
    package static func normalized(_ name: [UInt8]) -> [[UInt8]]? {
        NameAttribute.all(of: name).flatMap { sorted($0.map { "\($0.type)=" + $0.value }) }
    }
}
