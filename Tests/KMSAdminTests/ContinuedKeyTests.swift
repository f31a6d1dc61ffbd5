// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSBackend
import KMSModel
import Testing

struct ContinuedKeyTests {
    private func key(_ name: String, _ versions: Int, retired: Int = 0, isGenerated: Bool = true) -> [KeyDescription] {
        (1...versions).map { number in
            let id = "\(name)/\(number)"
            var key = KeyDescription(
                id: KeyID(id), name: number == versions ? name : id, type: .ec,
                operations: number > retired ? [.sign, .verify] : [.verify])
            key.isLocal = isGenerated
            return key
        }
    }

    private func names(_ keys: [KeyDescription]...) -> [String] {
        ContinuedKey.merging(keys.flatMap(\.self)).map { "\($0.id.text)=\($0.name)" }
    }

    @Test func theNewestVersionHasTheFirstName() {
        #expect(
            names(key("www", 1), key("www-2", 1), key("www.type-2", 2)) == [
                "www/1=www/1", "www.type-2/1=www.type-2/1", "www.type-2/2=www", "www-2/1=www-2",
            ])
    }

    /// A server file can import a key with any name.
    @Test func anImportedKeyContinuesNothing() {
        #expect(
            names(key("www", 1), key("www.type-2", 1, isGenerated: false), key("www.type-3", 1)) == [
                "www/1=www", "www.type-2/1=www.type-2", "www.type-3/1=www.type-3",
            ])
    }

    @Test func theSpareVersionOfARetiredKeyIsHidden() {
        #expect(names(key("www", 2, retired: 1), key("www.type-2", 1)) == ["www/1=www/1", "www.type-2/1=www"])
    }
}
