// SPDX-License-Identifier: Apache-2.0

/// What a credential may do that kmsd derives from an app's: sign with some keys, in the name of one service.
package struct ServiceScope: Codable, Equatable, Sendable {
    package struct Issued: Codable, Sendable {
        package let api_key: String

        package init(apiKey: String) { api_key = apiKey }
    }

    package static var path: String { "/sys/v1/service_credentials" }
    /// The limit for all names together. The credential has them, and must fit a proxy's limit for a header.
    package static var maxKeyBytes: Int { 4_000 }

    /// A UUID that the caller chooses. All credentials with one ID end together.
    package let id: String
    package let service: String
    /// The names of the keys. Each includes the key's earlier versions.
    package let keys: [String]

    package init(id: String, service: String, keys: [String]) {
        self.id = id
        self.service = service
        self.keys = keys
    }

    package var isTooLarge: Bool { keys.reduce(0) { $0 + $1.utf8.count + 3 } > Self.maxKeyBytes }

    package static func isValid(service name: String) -> Bool {
        (1...64).contains(name.count) && name.first != "-"
            && name.allSatisfy { $0.isASCII && ($0.isLowercase || $0.isNumber || "-_".contains($0)) }
    }
}
