internal import CPKCS11
internal import KMSSupport

/// Key pairs with one label. Names are unique at a KMS and labels are not, so a label means the key that has it as its
/// name, and every program that takes one of several comes to that one.
final class SharedLabels: Sendable {
    /// What the log has named already.
    private let reported = Locked<Set<String>>([])

    /// The objects of a search, in the order in which the host gets them.
    ///
    /// - Parameter isLookup: the host asked for a label or an ID. It gets one key pair of each label, because pkcs11-tool
    ///   would take the first and libp11 the last. libp11 0.4.12 lists all keys instead, and takes the last with the label.
    func chosen(_ objects: [Object], isLookup: Bool) -> [Object] {
        guard objects.contains(where: isOther) else { return objects }
        let others = objects.filter(isOther)
        let named = objects.filter { !isOther($0) }
        report(others.filter { $0.objectClass == CKO_PRIVATE_KEY }, among: named)
        guard isLookup else { return others.reversed() + named }
        var labels = Dictionary(grouping: named, by: \.objectClass).mapValues { Set($0.map(\.label)) }
        return named
            + others.filter { $0.label.isEmpty || labels[$0.objectClass, default: []].insert($0.label).inserted }
    }

    /// The name is another key's, or was.
    private func isOther(_ object: Object) -> Bool {
        object.hasOwnLabel && (object.objectClass == CKO_PRIVATE_KEY || object.objectClass == CKO_PUBLIC_KEY)
    }

    private func report(_ others: [Object], among named: [Object]) {
        let known = reported.withLock { $0 }
        var counts = Dictionary(others.lazy.map { ($0.label, 1) }, uniquingKeysWith: +).filter {
            // Java gives its keys no label, and finds them by CKA_ID.
            !$0.key.isEmpty && !known.contains($0.key)
        }
        guard !counts.isEmpty else { return }
        for key in named where key.objectClass == CKO_PRIVATE_KEY { counts[key.label]? += 1 }
        for (label, count) in counts where count > 1 {
            guard reported.withLock({ $0.insert(label).inserted }) else { continue }
            Log.warning(
                "\(count) private keys have the label \"\(label)\". For this label, programs get the key of that name in the"
                    + " KMS. Each other one needs its own CKA_ID; `kmsctl key list` shows their names")
        }
    }
}
