// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSSupport

/// Decides which key a label or an ID means if several have it, so that every program comes to the same one.
///
/// A key that has its label as its name in the KMS hides the others with that label. Otherwise the oldest wins. A public
/// key is found only if it belongs to the private key that the same search would find.
final class SharedNames: Sendable {
    private enum Name: Hashable {
        case label([UInt8])
        case id([UInt8])

        init?(_ template: Template) {
            if let label = template.value(CKA_LABEL), !label.isEmpty {
                self = .label(label)
            } else if let id = template.value(CKA_ID), !id.isEmpty {
                self = .id(id)
            } else {
                return nil
            }
        }

        var template: Template {
            switch self {
            case .label(let label): Template([CKA_LABEL: label])
            case .id(let id): Template([CKA_ID: id])
            }
        }

        var text: String {
            switch self {
            case .label(let label): "the label \"\(String(decoding: label, as: UTF8.self))\""
            case .id(let id): "the ID \(Hex.text(id))"
            }
        }
    }

    private let store: ObjectStore
    /// The names that the log has reported.
    private let reported: Locked<Set<Name>> = Locked([])

    init(in store: ObjectStore) { self.store = store }

    /// The results of a search, in the order in which the program gets them.
    ///
    /// A search for a label or an ID has one key of each class, because pkcs11-tool would take the first and libp11 the
    /// last. Any other search has all keys. libp11 0.4.12 lists them, and takes the last one that has the name.
    func chosen(_ objects: [Object], for template: Template) -> [Object] {
        let groups = Dictionary(grouping: objects.lazy.filter { $0.key != nil }, by: \.objectClass).values
        if let name = Name(template) {
            let chosen = groups.compactMap { choose(among: $0, by: name, template)?.handle }
            return objects.filter { $0.key == nil || chosen.contains($0.handle) }
        }
        var hidden: Set<CK_OBJECT_HANDLE> = []
        for keys in groups where keys.count > 1 {
            let names = keys.lazy.flatMap { key in Self.names(of: key).map { ($0, [key]) } }
            for (name, rivals) in Dictionary(names, uniquingKeysWith: +) where rivals.count > 1 {
                let winner = choose(among: rivals, by: name, name.template)
                hidden.formUnion(rivals.lazy.filter { $0 !== winner }.map(\.handle))
            }
        }
        return objects.filter { hidden.contains($0.handle) } + objects.filter { !hidden.contains($0.handle) }
    }

    /// Warns if a name of a destroyed key now selects another one, because the program may believe that it is unused.
    func noteDestruction(of key: Object) {
        for name in key.isPrivateOrSecretKey ? Self.names(of: key) : [] {
            let rest = store.matching(name.template).filter { $0.objectClass == key.objectClass }
            guard let next = rest.winner, (rest + [key]).winner === key else { continue }
            Log.warning("\(name.text) now selects another key, \(next.keyID), which the destroyed one had hidden")
        }
    }

    private static func names(of key: Object) -> [Name] {
        let label = key.attributes.value(CKA_LABEL) ?? []
        let id = key.attributes.value(CKA_ID) ?? []
        // Java gives its keys no label, and a secret key has no ID by default.
        return (label.isEmpty ? [] : [.label(label)]) + (id.isEmpty ? [] : [.id(id)])
    }

    /// - Parameter keys: the keys of one class that match the template.
    private func choose(among keys: [Object], by name: Name, _ template: Template) -> Object? {
        guard keys.first?.objectClass == CKO_PUBLIC_KEY else {
            report(keys, name)
            return keys.winner
        }
        let owner = store.matching(template.forPrivateHalf).winner
        return keys.filter { owner == nil || $0.publicKeyInfo == owner?.publicKeyInfo }.winner
    }

    /// A key pair that was imported twice is one key.
    private func report(_ keys: [Object], _ name: Name) {
        guard keys.count > 1, Set(keys.map { $0.publicKeyInfo ?? $0.handle.bytes }).count > 1,
            let winner = keys.winner, reported.withLock({ $0.insert(name).inserted })
        else { return }
        Log.warning(
            "\(keys.count) keys have \(name.text), which selects \(winner.keyID). `kmsctl doctor` names the others")
    }
}

extension [Object] {
    /// One rule for labels and IDs, because a listing has only one order.
    fileprivate var winner: Object? {
        guard count > 1 else { return first }
        let names = Set(lazy.filter { !$0.hasOwnLabel }.map(\.label))
        return filter { !$0.hasOwnLabel || !names.contains($0.label) }
            .min { ($0.creationOrder, $0.keyID.text) < ($1.creationOrder, $1.keyID.text) }
    }
}

extension Template {
    /// The search for the private key of a public key that matches this template.
    fileprivate var forPrivateHalf: Template {
        var values = [CKA_CLASS: CKO_PRIVATE_KEY.bytes]
        for type in [CKA_LABEL, CKA_ID, CKA_KEY_TYPE, CKA_PUBLIC_KEY_INFO, CKA_MODULUS, CKA_EC_PARAMS, CKA_EC_POINT] {
            values[type] = value(type)
        }
        return Template(values)
    }
}
