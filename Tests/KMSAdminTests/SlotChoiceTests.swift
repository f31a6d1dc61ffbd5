// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSClient
import Testing

struct SlotChoiceTests {
    /// The slot of --slot, the address, the chosen slot, and whether its credential may go there.
    private static let table: [(Int?, String?, Int, Bool)] = [
        (nil, nil, 0, true), (1, nil, 1, true), (nil, "https://b", 1, true), (2, "https://a", 2, true),
        (1, "https://a", 0, true), (nil, "https://other", 0, false), (1, "https://other", 1, false),
    ]

    @Test(arguments: table)
    func anAddressSelectsItsSlot(named: Int?, address: String?, index: Int, isOwnKMS: Bool) {
        let slots = ["https://a", "https://b", "https://a"].map { endpoint in
            var slot = Configuration.Slot()
            slot.endpoints = [endpoint]
            return slot
        }
        let choice = SlotChoice(among: slots, named: named, address: address, keepsSettings: named != nil)
        #expect(choice.index == index && choice.isOwnKMS == isOwnKMS)
        #expect(choice.slot.endpoints == address.map { [$0] } ?? slots[index].endpoints)
    }

    @Test func anotherAddressGetsTheCAOnlyWithItsPins() {
        var own = Configuration.Slot()
        own.endpoints = ["https://a"]
        own.tls.authorities = [1]
        own.tls.pins = ["pin"]
        own.tls.serverName = "a"
        let tls = SlotChoice(among: [own], named: nil, address: "https://other", keepsSettings: false).slot.tls
        #expect(tls.authorities == [1] && tls.pins == ["pin"] && tls.serverName == nil)
    }
}
