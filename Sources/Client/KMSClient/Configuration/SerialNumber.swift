// SPDX-License-Identifier: Apache-2.0
internal import KMSModel
internal import KMSSupport
package import OpenSSLCrypto

extension Configuration.Slot {
    /// The token's serial number. By default, it follows from the first endpoint and the label.
    package func serialNumber(at endpoint: String, in context: LibraryContext) -> String {
        if let pinnedSerialNumber { return pinnedSerialNumber }
        let text = label == Configuration.Slot().label ? endpoint : "\(endpoint) \(label)"
        return Hex.text(((try? Digest.hash(text.utf8, .sha256, in: context)) ?? []).prefix(8))
    }
}

extension SlotRules {
    static func serialNumber(
        _ slot: inout Configuration.Slot, _ number: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        guard (1...16).contains(number.utf8.count), number.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else {
            throw entry.error("it must have 1 to 16 ASCII characters, without spaces")
        }
        slot.pinnedSerialNumber = number
    }
}
