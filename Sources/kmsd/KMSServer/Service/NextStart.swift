// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import KMSChains
internal import KMSStore
internal import NIOSSL
internal import OpenSSLCrypto

/// What would happen if kmsd started with today's settings and TLS files.
enum NextStart: Sendable {
    case passes
    case fails
    /// Clients that use one of these names would reject the new certificate.
    case losesNames([String])

    init(_ readSettings: () throws -> Settings, serving current: ServedCertificate, _ core: KMSCore) async throws {
        func names(of served: ServedCertificate) throws -> [AlternativeName] {
            guard let der = try served.chain.first?.toDERBytes() else { return [] }
            return try Certificate(der: der, in: core.engine.context).alternativeNames(in: core.engine.context)
        }
        let settings: Settings
        let given: ServedCertificate?
        do {
            settings = try readSettings()
            given = try GivenCertificate(settings)?.served()
        } catch {
            // Any app can ask, so only `kmsd serve --check` tells the cause.
            self = .fails
            return
        }
        let next: [AlternativeName]
        if let given {
            next = try names(of: given)
        } else if let hosts = try await core.pool.read({ try SettingStore.value(.hosts, in: $0) }) {
            next = OwnCertificate.serverNames(chosen: settings.tlsNames, stored: hosts).alternativeNames
        } else {
            self = .fails
            return
        }
        let lost = try names(of: current).notCovered(by: next)
        self = lost.isEmpty ? .passes : .losesNames(lost.map(\.text))
    }
}
