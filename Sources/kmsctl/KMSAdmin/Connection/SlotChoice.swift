// SPDX-License-Identifier: Apache-2.0
import KMSClient
import KMSTransport

/// The slot that a command's options and variables select. An address that belongs to a slot selects that slot.
package struct SlotChoice {
    /// The position in the configuration of the slot that supplies the settings.
    package let index: Int
    /// The connection settings and the endpoints, without secrets.
    package let slot: Configuration.Slot
    /// The endpoints are the slot's own, so its secrets may be sent there.
    package let isOwnKMS: Bool
    /// The address is that of no slot, and has only the first slot's CAs and their pins.
    private(set) var borrowsTrust = false

    /// - Parameters:
    ///   - slots: the configuration's; never empty.
    ///   - named: the position of the slot of --slot.
    ///   - address: nil selects all endpoints of the named or the first slot.
    ///   - keepsSettings: an address of no slot gets all connection settings of the named or the first slot.
    package init(among slots: [Configuration.Slot], named: Int?, address: String?, keepsSettings: Bool) {
        let base = named ?? 0
        let owner = ([base] + slots.indices).first { index in address.map(slots[index].endpoints.contains) ?? true }
        index = owner ?? base
        isOwnKMS = owner != nil
        var slot = slots[index]
        // The settings of a slot without an endpoint can only be meant for the address.
        if !isOwnKMS, !keepsSettings, !slot.endpoints.isEmpty || !slot.hasFortanixAPI {
            slot = Configuration.Slot()
            slot.proxy = ProxySettings.fromEnvironment()
            slot.tls.authorities = slots[index].tls.authorities
            // The address may be another name of the same KMS, so its CAs do not come without its pins.
            if slot.tls.authorities != nil { slot.tls.pins = slots[index].tls.pins }
            borrowsTrust = true
        }
        if let address { slot.endpoints = [address] }
        self.slot = slot
    }
}
