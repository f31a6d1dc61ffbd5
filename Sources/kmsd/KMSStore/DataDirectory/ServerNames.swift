internal import Glibc
package import OpenSSLCrypto

/// Names and addresses in the KMS's own certificate.
package struct ServerNames: Sendable {
    /// Those that somebody chose, and always those by which programs of this machine call it.
    package let all: [String]

    /// - Parameter chosen: empty: the name of the machine.
    package init(_ chosen: [String]) {
        let local = ["localhost", "127.0.0.1", "::1"]
        guard !chosen.isEmpty else {
            all = local + [ServerNames.machine].filter { ServerNames.isPossible($0) && !local.contains($0) }
            return
        }
        let known = Set(chosen.map(ServerNames.alternativeName))
        all = chosen + local.filter { !known.contains(ServerNames.alternativeName($0)) }
    }

    /// What `isPossible` accepts, for messages.
    package static var form: String { "a host name or an address, without https:// and port" }

    /// More than RFC 1123 allows: some names of containers have an underscore.
    package static func isPossible(_ name: String) -> Bool {
        if ServerIdentity.address(name) != nil { return true }
        return (1...253).contains(name.utf8.count)
            && name.utf8.allSatisfy { byte in
                switch byte {
                case 0x30...0x39, 0x41...0x5A, 0x61...0x7A: true
                default: "-._*".utf8.contains(byte)
                }
            }
    }

    package var alternativeNames: [AlternativeName] { all.map(ServerNames.alternativeName) }

    package func areThose(of identity: ServerIdentity) -> Bool {
        let names = try? identity.certificate.alternativeNames(in: identity.key.context)
        return names.map(Set.init) == Set(alternativeNames)
    }

    private static func alternativeName(_ name: String) -> AlternativeName {
        ServerIdentity.address(name).map { .address($0) } ?? .dns(name)
    }

    private static var machine: String {
        var name = [CChar](repeating: 0, count: 256)
        guard gethostname(&name, name.count - 1) == 0 else { return "" }
        return String(decoding: name.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}
