// SPDX-License-Identifier: Apache-2.0
internal import KMSSupport

extension ConfigurationLayers {
    func checkFallbacks(_ all: [Configuration.Slot]) throws(ConfigurationError) {
        func next(_ index: Int) -> Int? { all.firstIndex { $0.label == all[index].fallback } }
        for (index, slot) in all.enumerated() {
            guard let entry = slots[index].entries["fallback"] ?? top["fallback"] else { continue }
            guard let target = next(index) else {
                throw entry.error("no slot has this label; the labels are: \(all.map(\.label).joined(separator: ", "))")
            }
            let other = all[target]
            guard target != index else {
                throw entry.error("slot \"\(slot.label)\" names itself; name another slot, inside a [[slot]] table")
            }
            guard !sequence(first: target, next: next).prefix(all.count).contains(index) else {
                throw entry.error("the fallbacks of slot \"\(slot.label)\" lead back to it; remove one of them")
            }
            guard !other.endpoints.isEmpty else {
                throw entry.error("slot \"\(other.label)\" has no endpoint; set its api_endpoint")
            }
            let inherit = [index, target].allSatisfy {
                slots[$0].entries["api_key"] == nil && slots[$0].entries["app_id"] == nil
            }
            guard !inherit || slot.backend != other.backend || inherited(by: slot.backend)["api_key"] == nil else {
                throw entry.error("both slots would get the top-level api_key; set api_key in each [[slot]]")
            }
        }
    }
}
