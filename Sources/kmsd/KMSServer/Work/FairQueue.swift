// SPDX-License-Identifier: Apache-2.0
internal import NIOCore

/// Waiting items of several owners, who take turns. Each item has a size, and the sum of those is bounded.
package struct FairQueue<Item: Sendable>: Sendable {
    private struct Line: Sendable {
        var items: CircularBuffer<(item: Item, size: Int)> = []
        var size: Int = 0
    }

    package private(set) var size: Int = 0

    private let limit: Int
    private var lines: [String: Line] = [:]
    /// The owners of `lines`. The first one is next.
    private var owners: CircularBuffer<String> = []

    package init(limit: Int) { self.limit = limit }

    /// Returns the items that have no room: the new one, or the latest ones of an owner with a longer line.
    package mutating func add(_ item: Item, size added: Int, of owner: String) -> [Item] {
        var refused: [Item] = []
        while size + added > limit {
            guard let longest = lines.max(by: { $0.value.size < $1.value.size })?.key,
                length(of: longest) > length(of: owner) + added, let last = lines[longest]?.items.popLast()
            else { return refused + [item] }
            resize(longest, by: -last.size)
            refused.append(last.item)
        }
        if lines[owner] == nil { owners.append(owner) }
        lines[owner, default: Line()].items.append((item, added))
        resize(owner, by: added)
        return refused
    }

    package mutating func next() -> Item? {
        while let owner = owners.popFirst() {
            guard let first = lines[owner]?.items.popFirst() else {
                lines[owner] = nil
                continue
            }
            resize(owner, by: -first.size)
            owners.append(owner)
            return first.item
        }
        return nil
    }

    private func length(of owner: String) -> Int { lines[owner]?.size ?? 0 }

    private mutating func resize(_ owner: String, by change: Int) {
        lines[owner]?.size += change
        size += change
    }
}
