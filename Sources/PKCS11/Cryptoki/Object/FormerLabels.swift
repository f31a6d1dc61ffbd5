// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11

/// Objects as they were before the KMS renamed them or stopped listing them.
///
/// After a fork, libp11 searches for each key by the label and the id that it saw first. A rotation may have given that
/// label to another key since.
struct FormerLabels: Sendable {
    private struct Name: Hashable {
        let label: [UInt8]
        let id: [UInt8]
    }

    private var objects: [Name: [Object]] = [:]
    /// The oldest first.
    private var order: [Name] = []

    private static var maxNames: Int { 10_000 }

    mutating func add(_ object: Object) {
        guard let label = object.attributes.value(CKA_LABEL), let id = object.attributes.value(CKA_ID), !id.isEmpty
        else { return }
        let name = Name(label: label, id: id)
        if objects[name] == nil { order.append(name) }
        objects[name] = (objects[name] ?? []).filter { $0.objectClass != object.objectClass } + [object]
        guard order.count > FormerLabels.maxNames else { return }
        let expired = order.prefix(FormerLabels.maxNames / 2)
        for name in expired { objects[name] = nil }
        order.removeFirst(expired.count)
    }

    /// The most recent match, if the template has a public key and no label.
    func matchingPublicKey(_ template: Template) -> Object? {
        guard template.label == nil, template.hasPublicKey else { return nil }
        for name in order.reversed() { if let object = objects[name]?.first(where: template.matches) { return object } }
        return nil
    }

    /// Empty unless the template has a label and an id.
    func matching(_ template: Template) -> [Object] {
        guard let label = template.value(CKA_LABEL), let id = template.value(CKA_ID) else { return [] }
        return objects[Name(label: label, id: id)]?.filter(template.matches) ?? []
    }
}
