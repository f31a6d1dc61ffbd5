// SPDX-License-Identifier: Apache-2.0

/// Reads the setting `keys`.
enum SlotKeyNames {
    private static var maxCount: Int { 10_000 }
    private static var maxBytes: Int { 2_048 }

    static func set(
        _ slot: inout Configuration.Slot, _ names: [String], _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        guard (1...maxCount).contains(names.count) else {
            throw entry.error("it must list 1 to \(maxCount) keys; omit it to use all keys that the KMS lists")
        }
        guard names.allSatisfy({ (1...maxBytes).contains($0.utf8.count) && $0.utf8.allSatisfy { $0 >= 0x20 } }) else {
            throw entry.error("each name must have 1 to \(maxBytes) bytes and no control characters")
        }
        var seen: Set<String> = []
        slot.keys = names.filter { seen.insert($0).inserted }
    }
}
