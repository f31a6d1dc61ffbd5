// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin

/// Where the argument of an `ssl_certificate_key` line leads.
package enum KeySource {
    case reference(ReferenceURI)
    case hsmReference
    case named(EngineKey)
    case variable
    case inline(isPrivateKey: Bool)
    case privateKey
    case encrypted
    case unreadable

    /// - Parameter read: lets a caller read each file only once.
    package init(
        _ value: String, in nginx: NginxConfiguration, read: (String) throws -> KeyFileKind = KeyFileKind.init(path:)
    ) {
        self = KeySource(withoutFile: value) ?? KeySource(try? read(nginx.resolve(value)))
    }

    /// Returns nil if the argument is a fixed path.
    package init?(withoutFile value: String) {
        if let key = EngineKey(value) {
            self = .named(key)
        } else if value.hasPrefix("data:") {
            self = .inline(isPrivateKey: value.contains("PRIVATE KEY-----"))
        } else {
            guard value.contains("$") else { return nil }
            self = .variable
        }
    }

    private init(_ file: KeyFileKind?) {
        switch file {
        case .reference(let uri, _)?: self = .reference(ReferenceURI(uri))
        case .hsmReference?: self = .hsmReference
        case .privateKey?: self = .privateKey
        case .encrypted?: self = .encrypted
        case nil: self = .unreadable
        }
    }

    /// Nil if the line does not show where the key is.
    package var isInKMS: Bool? {
        switch self {
        case .reference, .hsmReference, .named: true
        case .privateKey, .encrypted, .inline(isPrivateKey: true): false
        case .variable, .unreadable, .inline(isPrivateKey: false): nil
        }
    }

    package var engineKey: EngineKey? { if case .named(let key) = self { key } else { nil } }

    package var reference: ReferenceURI? {
        if case .reference(let uri) = self { uri } else { nil }
    }
}

extension NginxConfiguration {
    /// The keys of servers and of upstream connections, as they are written, each once.
    package var keys: [String] { (["ssl_certificate_key"] + Self.upstreamKeyDirectives).flatMap(values).unique }
}
