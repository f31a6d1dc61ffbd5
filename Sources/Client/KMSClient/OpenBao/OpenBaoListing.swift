package import KMSBackend
internal import KMSModel
package import KMSSupport
internal import KMSTransport

extension OpenBaoTransit {
    /// A list has names only, so that each key is read by itself; who asks for a label or an id gets one key read.
    package func listKeys(
        matching query: KeyQuery, page: PageToken?, deadline: Deadline
    ) throws(BackendError) -> KeyPage {
        if let id = query.storedID {
            return KeyPage(keys: try keys(OpenBaoKeyID(String(decoding: id, as: UTF8.self))?.name, deadline), next: nil)
        }
        if let label = query.label.map({ IssuerLabel.leafName(of: $0) ?? $0 }) {
            let name = OpenBaoKeyID.isName(label) ? label : OpenBaoKeyID(label)?.name
            return KeyPage(keys: try keys(name, deadline), next: nil)
        }
        let names = try names(after: page?.text ?? "", limit: OpenBaoTransit.pageSize, deadline)
        let known = names.filter { OpenBaoKeyID.isName($0) }
        let keys = try Crew.map(known, threads: OpenBaoTransit.crewSize) { name throws(BackendError) in
            try self.listed(name, deadline)
        }
        let next = try PageToken.next(names.count < OpenBaoTransit.pageSize ? nil : names.last, after: page)
        return KeyPage(keys: keys.flatMap(\.self), next: next)
    }

    /// `NAME/VERSION` stands for that version and its certificates.
    package func keys(named name: String, deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        guard let id = OpenBaoKeyID(name) else { return try keys(OpenBaoKeyID.isName(name) ? name : nil, deadline) }
        return try keys(id.name, deadline).filter { OpenBaoKeyID($0.id.text)?.version == id.version }
    }

    /// So many keys are read before the caller hears of them.
    private static var pageSize: Int { 100 }

    /// Requests under way at once while keys are listed.
    private static var crewSize: Int { 8 }

    /// The versions of a key of the list; none where it was deleted meanwhile, or where a policy shows more names than one
    /// may read.
    private func listed(_ name: String, _ deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        do throws(BackendError) {
            return try versions(of: name, deadline: deadline)
        } catch {
            guard error.kind == .notFound || error.kind == .forbidden else { throw error }
            Log.info(error.message)
            return []
        }
    }

    /// The versions of a key, and their certificates; none where there is no such key.
    func keys(_ name: String?, _ deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        guard let name else { return [] }
        do throws(BackendError) {
            return try versions(of: name, deadline: deadline)
        } catch {
            guard error.kind == .notFound else { throw error }
            return []
        }
    }

    /// In the order of their bytes.
    func names(after name: String, limit size: Int, _ deadline: Deadline) throws(BackendError) -> [String] {
        do throws(BackendError) {
            let names = try call(
                "keys?list=true&limit=\(size)&after=" + PercentCoding.encode(name.utf8), method: .get,
                as: OpenBaoNames.self, doing: "list keys", deadline: deadline
            ).keys
            // HashiCorp Vault has no pages, and always names all.
            return Array((names ?? []).filter { $0 > name }.sorted().prefix(size))
        } catch {
            // Of an empty list the status is the same as of a key that is not there, and there is no text. Without the
            // engine there is one.
            guard error.kind == .notFound, error.cause != .unknownRoute else { throw error }
            return []
        }
    }

    package func describe(_ key: KeyID, deadline: Deadline) throws(BackendError) -> KeyDescription {
        let doing = "describe \(key)"
        let id = try OpenBaoKeyID(key, doing: doing)
        guard let found = try versions(of: id.name, deadline: deadline).first(where: { $0.id == key }) else {
            throw BackendError(.notFound, "\(doing): the key has no such version, or it is no longer available")
        }
        return found
    }

    /// All that one read tells: the versions of a key, each with its certificates.
    func versions(of name: String, deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        let doing = "read key \(name)"
        let key = try call("keys/\(name)", method: .get, as: OpenBaoKey.self, doing: doing, deadline: deadline)
        return try descriptions(of: key, name: name, in: libraryContext(doing: doing))
    }
}
