// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSClient
import KMSSupport
import KMSTransport

/// How to reach a KMS, for a machine or a timer that has neither this command's options nor its login.
package struct SavedConnection: Codable, Equatable {
    package var endpoints: [String]
    /// The CA certificates as PEM; nil for the system's trust store.
    package var authorities: String?
    var addsSystemAuthorities: Bool = false
    var pins: [String] = []
    var serverName: String?
    /// Values of `Configuration.Slot.backendSettingNames`. kmsd and DSM need none.
    var backendSettings: [String: String] = [:]

    init(endpoints: [String]) { self.endpoints = endpoints }

    package init(_ slot: Configuration.Slot) {
        endpoints = slot.endpoints
        authorities = slot.tls.authorities.map { String(decoding: $0, as: UTF8.self) }
        addsSystemAuthorities = slot.tls.addsSystemAuthorities
        pins = slot.tls.pins
        serverName = slot.tls.serverName
    }

    /// Whether each endpoint accepts changes. Those at a standby of kmsd would be lost.
    package var isCluster: Bool { !backendSettings.isEmpty }

    package func sharesEndpoint(with others: [String]) -> Bool { endpoints.contains(where: others.contains) }

    /// The slot with these settings, and without a credential.
    package func slot() throws -> Configuration.Slot {
        var slot: Configuration.Slot
        do {
            slot = try Configuration.Slot(backendSettings: backendSettings)
        } catch {
            throw CommandFailure(.input, error.description)
        }
        slot.endpoints = endpoints
        slot.tls.authorities = authorities.map { Array($0.utf8) }
        slot.tls.addsSystemAuthorities = addsSystemAuthorities
        slot.tls.pins = pins
        slot.tls.serverName = serverName
        return slot
    }

    /// The lines of kms-pkcs11.conf, except for CA and credential.
    package var settings: [String] {
        func list(_ texts: [String]) -> String { "[\(texts.map(ServerFile.quoted).joined(separator: ", "))]" }
        var lines = Configuration.Slot.backendSettingNames.compactMap { name in
            backendSettings[name].map { "\(name) = \(ServerFile.quoted($0))" }
        }
        lines.append("endpoints = \(list(endpoints))")
        if endpoints.count > 1, !isCluster { lines.append("endpoint_choice = \"first_healthy\"") }
        if !pins.isEmpty { lines.append("pinned_public_keys = \(list(pins))") }
        if let serverName { lines.append("tls_server_name = \(ServerFile.quoted(serverName))") }
        if authorities != nil, addsSystemAuthorities { lines.append("ca_certs_system = true") }
        return lines
    }

    /// All of kms-pkcs11.conf but the credential.
    package var text: String {
        (settings + (authorities.map { ["ca_certs = \"\"\"\n\($0)\"\"\""] } ?? [])).map { $0 + "\n" }.joined()
    }

    /// The address in its normal form; nil if this KMS cannot have it.
    package func endpoint(_ address: String) -> String? {
        try? EndpointURL(address, allowsLoopbackHTTP: slot().allowsLoopbackHTTP).text
    }

    package func target(key: Secret, proxy: ProxySettings, label: String? = nil) throws -> Target {
        var slot: Configuration.Slot = try slot()
        slot.label = label ?? slot.label
        slot.proxy = proxy
        if !isCluster { slot.endpoints = Array(endpoints.prefix(1)) }
        return Target(
            slot: slot, endpoint: try EndpointURL(endpoints.first ?? "", allowsLoopbackHTTP: slot.allowsLoopbackHTTP),
            credential: .app(key), caFile: nil, primaryEndpoint: nil, tokens: [slot], configuredSlotCount: 1)
    }
}
