// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSClient
import KMSSupport
import KMSTransport

/// How a command reached the KMS, for a timer that has neither its options nor its login.
package struct SavedConnection: Codable, Equatable {
    /// Only the first endpoint, because a change on a standby would be lost.
    package let endpoint: String
    private let authorities: String?
    private let addsSystemAuthorities: Bool
    private let pins: [String]
    private let serverName: String?

    package init(_ target: Target) {
        let tls: TLSOptions = target.slot.tls
        endpoint = target.endpoint.text
        authorities = tls.authorities.map { String(decoding: $0, as: UTF8.self) }
        addsSystemAuthorities = tls.addsSystemAuthorities
        pins = tls.pins
        serverName = tls.serverName
    }

    /// - Parameter variables: the environment that selects the proxy.
    package func target(key: Secret, variables: [String: String]) throws -> Target {
        var slot: Configuration.Slot = Configuration.Slot()
        slot.endpoints = [endpoint]
        slot.proxy = ProxySettings.fromEnvironment { variables[$0] }
        slot.tls.authorities = authorities.map { Array($0.utf8) }
        slot.tls.addsSystemAuthorities = addsSystemAuthorities
        slot.tls.pins = pins
        slot.tls.serverName = serverName
        return Target(
            slot: slot, endpoint: try EndpointURL(endpoint), credential: .app(key), caFile: nil, primaryEndpoint: nil,
            tokens: [slot], configuredSlotCount: 1)
    }
}
