// SPDX-License-Identifier: Apache-2.0
package import FortanixAPI
internal import FoundationEssentials
package import KMSSupport
internal import OpenSSLCrypto

/// Credentials that are derived from an app's. The client carries each one, sealed, so a restored kmsd and a standby
/// accept it without knowing it. Only its end is stored, as a revocation.
package struct ServiceCredentials: Sendable {
    /// What such a credential has.
    package final class Content: Codable, Sendable {
        package let scope: ServiceScope
        /// The app's credential. This one ends with it.
        package let parent: CredentialTag
        /// A digest of the app's secret, which no copy of the database reveals.
        fileprivate let proof: Data

        fileprivate init(_ scope: ServiceScope, parent: CredentialTag, proof: Data) {
            self.scope = scope
            self.parent = parent
            self.proof = proof
        }
    }

    private static var prefix: String { "service." }

    private let seal: Seal
    private let engine: CryptoEngine

    /// - Parameter key: that of the transient keys, which outlives a master key.
    init(key: Secret, _ engine: CryptoEngine) throws(CryptoError) {
        self.engine = engine
        seal = try Seal(
            key: KeyDerivation.hkdf(key, info: "kms-pkcs11 kmsd service credential 1", in: engine.context),
            in: engine.context)
    }

    package func apiKey(for scope: ServiceScope, of app: AppRecord) throws -> String {
        let content = Content(scope, parent: app.credentialTag, proof: try proof(of: app))
        let box = try seal.seal(Secret(try StoredJSON.text(content)), for: app.id)
        return Data("\(app.id):\(Self.prefix)\(Base64URL.text(box))".utf8).base64EncodedString()
    }

    /// Returns nil unless this KMS has derived the secret for that app.
    package func open(_ secret: Secret, ofApp id: String) -> Content? {
        guard secret.withBytes({ $0.starts(with: Self.prefix.utf8) }),
            let box = Base64URL.decode(secret.text.dropFirst(Self.prefix.count)),
            let json = try? seal.open(Array(box), for: id)
        else { return nil }
        return try? StoredJSON.value(Content.self, json.text)
    }

    /// Whether the app still has the credential's parent. Of a replaced API key, only the hash is kept.
    package func isCurrent(_ content: Content, for app: Shared<AppRecord>) throws -> Bool {
        guard app.accepts(content.parent) else { return false }
        guard content.parent == app.credentialTag else { return true }
        return Secret(try proof(of: app.value)).equals(Secret(content.proof))
    }

    private func proof(of app: AppRecord) throws -> Data {
        let secret = try engine.open(app.sealedSecret, as: .appSecret(id: app.id))
        return Data(try KeyedHash(key: secret, in: engine.context).code(Array(Self.prefix.utf8)).prefix(16))
    }
}

extension ServiceScope {

    func includes(keyNamed name: String) -> Bool {
        if keys.contains(name) { return true }
        return name.firstRange(of: Sobject.rotationMark).map { keys.contains(String(name[..<$0.lowerBound])) } ?? false
    }
}

extension Shared<AppRecord> {
    /// The app as one of its services.
    package func restricted(to scope: ServiceScope?) -> Shared<AppRecord> {
        guard let scope else { return self }
        var app = value
        app.service = scope
        app.name += " (service \(scope.service))"
        app.isAdministrative = false
        return Shared(app)
    }
}
