// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
package import KMSSupport

/// The keys of a slot: those of its setting `keys`, or else all that its credential can list.
///
/// The setting is no access control. A key reference and kmsctl also reach other keys, by `unlisted`.
package struct SlotKeys: Sendable {
    private let backend: any Backend
    private let names: [String]
    private let inLocation: String
    private let warn: @Sendable (String) -> Void

    /// - Parameter warn: gets a line for each name that has no key.
    package init(
        _ backend: any Backend, of slot: Configuration.Slot,
        warn: @escaping @Sendable (String) -> Void = { Log.warning($0) }
    ) {
        self.warn = warn
        self.backend = backend
        names = slot.keys.map(backend.shortName)
        inLocation = slot.inKeyLocation
    }

    package var areNamed: Bool { !names.isEmpty }

    /// Whether a search for `label` can find nothing that the list of all keys lacks.
    package func lists(label: String) -> Bool { areNamed || backend.lists(label: label) }

    /// Whether a key with this label that the list lacks may still exist at the KMS.
    package func mayOmit(label: String) -> Bool { areNamed || !backend.lists(label: label) }

    package var keyNames: (any KeyNameListing)? { areNamed ? nil : backend.keyNames }

    /// False if the response to `query` is the same as for all keys.
    package func canNarrow(to query: KeyQuery) -> Bool {
        guard areNamed else { return backend.canNarrow(to: query) }
        return query.label.map(names.contains) == true || isVersionOfEntry(query)
    }

    private func isVersionOfEntry(_ query: KeyQuery) -> Bool {
        query.storedID != nil && backend.capabilities.contains(.versionIDs)
            && backend.keyNames?.listedName(for: query).map(names.contains) == true
    }

    /// The same search beyond the setting `keys`; nil if the setting does not hide what it names.
    package func unlisted(_ query: KeyQuery) -> KeyQuery? {
        guard areNamed, let name = name(in: query) else { return nil }
        let whole: String = backend.keyNames?.listedName(for: query) ?? name
        guard !names.contains(name), !names.contains(whole) else { return nil }
        var query: KeyQuery = query
        query.isUnlisted = true
        return query
    }

    /// Whether an entry selects a version of this key, which then has the key's name.
    package func pinsVersion(of name: String) -> Bool { names.contains { $0.hasPrefix(name + "/") } }

    /// An ID is a name only where it has the form `NAME/VERSION`.
    private func name(in query: KeyQuery) -> String? {
        guard let id = query.storedID, backend.keyNames?.listedName(for: query) != nil else { return query.label }
        return String(decoding: id, as: UTF8.self)
    }

    /// One page, as `Backend.listKeys` returns it.
    package func list(
        matching query: KeyQuery, page: PageToken?, deadline: Deadline
    ) throws(BackendError) -> KeyPage {
        guard areNamed, !isVersionOfEntry(query) else {
            return try backend.listKeys(matching: query, page: page, deadline: deadline)
        }
        if query.isUnlisted { return KeyPage(keys: try unlistedKeys(matching: query, deadline), next: nil) }
        if let label = query.label, names.contains(label) {
            return KeyPage(keys: try keys(named: label, deadline), next: nil)
        }
        let start = page.flatMap { Int($0.text) } ?? 0
        let part = Array(names.dropFirst(start).prefix(SlotKeys.pageSize))
        let found = try Crew.map(part, threads: SlotKeys.concurrentRequests) { name throws(BackendError) in
            try keys(named: name, deadline)
        }
        let end = start + part.count
        return KeyPage(keys: found.flatMap(\.self), next: end < names.count ? PageToken("\(end)") : nil)
    }

    private static var pageSize: Int { 100 }
    private static var concurrentRequests: Int { 8 }

    private func unlistedKeys(matching query: KeyQuery, _ deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        guard let name = name(in: query) else { return [] }
        do throws(BackendError) {
            let isVersion: Bool = query.storedID != nil && backend.capabilities.contains(.versionIDs)
            guard isVersion else { return try backend.keys(named: name, deadline: deadline) }
            return try backend.listKeys(matching: query, page: nil, deadline: deadline).keys
        } catch {
            guard error.concernsOneKey else { throw error }
            warn("the key \"\(name)\" is not available: \(error.message)")
            return []
        }
    }

    /// A missing key must not stop the sites of the other keys.
    private func keys(named name: String, _ deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        let cause: String
        do throws(BackendError) {
            let found = try backend.keys(named: name, deadline: deadline)
            if let notice = found.spellingNotice(for: name) { warn(notice) }
            guard found.isEmpty else { return found }
            cause = "the KMS has no such key\(inLocation), or does not show it to this credential"
        } catch {
            guard error.concernsOneKey else { throw error }
            cause = error.message
        }
        warn("the keys setting lists \"\(name)\", which is not available: \(cause)")
        return []
    }
}

extension [KeyDescription] {
    /// Azure finds a name in any case, but programs compare labels exactly.
    package func spellingNotice(for entry: String) -> String? {
        guard !contains(where: { $0.name == entry }),
            let key = first(where: { $0.name.lowercased() == entry.lowercased() })
        else { return nil }
        return "the keys setting lists \"\(entry)\", but programs find this key only as \"\(key.name)\""
    }
}
