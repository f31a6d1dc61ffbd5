internal import FortanixAPI
internal import FoundationEssentials
package import KMSBackend
internal import KMSModel
package import KMSSupport
internal import KMSTransport

extension FortanixDSM {
    /// GET /crypto/v1/keys. What has a label or an id is one request, unless there is no such object.
    package func listKeys(
        matching query: KeyQuery, page: PageToken?, deadline: Deadline
    ) throws(BackendError) -> KeyPage {
        if let id = query.storedID {
            let filter = "&pkcs11_id=" + PercentCoding.encode(Data(id).base64EncodedString().utf8)
            return try listPage(filter, page: page, deadline: deadline)
        }
        guard let label = query.label else { return try listPage("", page: page, deadline: deadline) }
        var found = try listPage(
            "&pkcs11_label=" + PercentCoding.encode(label.utf8), page: page, deadline: deadline)
        guard page == nil, found.next == nil, !found.keys.contains(where: { $0.label == Array(label.utf8) }) else {
            return found
        }
        // How a version of the API understands that parameter is written nowhere. Before the answer is no, it is asked
        // in words that are.
        for filter in FortanixDSM.filters(of: label) {
            var next: PageToken?
            repeat {
                let more = try listPage(filter, page: next, deadline: deadline)
                found.keys += more.keys
                next = more.next
            } while next != nil
        }
        return found
    }

    /// Includes the usable keys that had the name before a rotation, because key references may still point to them.
    package func keys(named name: String, deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        var found = try listKeys(matching: KeyQuery(label: name), page: nil, deadline: deadline).keys
        var next = found.first { $0.name == name && $0.type != .certificate }?.predecessor
        for _ in 0..<FortanixDSM.maxPredecessors {
            guard let id = next else { break }
            do throws(BackendError) {
                let key = try describe(id, deadline: deadline)
                guard key.isUsable else { break }
                if !found.contains(where: { $0.id == id }) { found.append(key) }
                next = key.predecessor
            } catch {
                guard error.concernsOneKey else { throw error }
                break
            }
        }
        return found
    }

    /// How many rotations a lookup follows back. Each costs a request.
    package static var maxPredecessors: Int { 8 }

    /// The objects of that name, and those that keep the label in their metadata, where they keep it percent-coded.
    private static func filters(of label: String) -> [String] {
        let names = [label, IssuerLabel.leafName(of: label)].compactMap(\.self).filter(FortanixName.isPossible)
        let filters = names.map { "&name=" + PercentCoding.encode($0.utf8) }
        let coded = PercentCoding.encode(label.utf8)
        guard coded != label else { return filters }
        return filters + ["&custom_metadata.\(PKCS11Metadata.label)=" + PercentCoding.encode(coded.utf8)]
    }

    /// In the order of `kid`, so that a page can begin after the last key of the one before.
    func entries(_ filter: String, page: PageToken?, size: Int? = nil, deadline: Deadline) throws(BackendError)
        -> (entries: [FortanixKeyList.Entry], next: PageToken?)
    {
        let size = size ?? FortanixDSM.pageSize
        var path = "/crypto/v1/keys?limit=\(size)&sort=kid:asc&show_pub_key=true&show_kcv=true" + filter
        if let page { path += "&start=" + PercentCoding.encode(page.text.utf8) }
        var request = HTTPRequest(.get, path)
        request.wantedHeader = PKCS11Metadata.defaultIDsHeader
        let isSearch = !filter.isEmpty && page == nil
        let response = try session.perform(&request, doing: "list keys", deadline: deadline) {
            isSearch && FortanixKeyList.isEmpty($0)
        }
        let isKmsd = response.wantedHeader != nil
        hasDefaultIDs.withLock { $0 = isKmsd }
        let entries = try WireJSON.decode(FortanixKeyList.self, response, doing: "list keys").entries
        // The last ID is the next cursor. If it does not advance, the listing never ends.
        let bounds = [entries.first?.kid, entries.last?.kid].compactMap { $0?.lowercased() }
        if let page, bounds.contains(where: { $0 <= page.text.lowercased() }) {
            // Only a short page is surely complete.
            guard entries.count < min(size, FortanixDSM.smallestPage) else {
                throw BackendError(
                    .protocolViolation, "list keys: the KMS or a proxy ignores the pagination parameters")
            }
            return ([], nil)
        }
        // DSM may allow less per page than was asked for. So its listing ends with an empty page, unless a search has
        // found few.
        let hasAll = isKmsd && entries.count < size
        let isEnd = hasAll || (!filter.isEmpty && entries.count < FortanixDSM.smallestPage)
        return (entries, isEnd ? nil : entries.last?.kid.map { PageToken($0) })
    }

    private func listPage(_ filter: String, page: PageToken?, deadline: Deadline) throws(BackendError) -> KeyPage {
        let (entries, next) = try entries(filter, page: page, deadline: deadline)
        var keys: [KeyDescription] = []
        keys.reserveCapacity(entries.count)
        let held = InheritedName.held(among: entries.lazy.compactMap(\.sobject))
        for entry in entries {
            switch entry {
            case .unreadable(let kid, let reason):
                Log.warning("key \(kid ?? "without kid") is skipped: \(reason)")
            case .readable(let sobject):
                // A transient key has no kid; it is nobody's to list.
                guard let kid = sobject.kid else { continue }
                // It has the CKA_ID of its replacement, so a program could pair it with the key.
                if sobject.objType == .certificate, sobject.state == .deactivated, sobject.links?.replacement != nil {
                    continue
                }
                let value = try certificate(sobject, kid: kid, deadline: deadline)
                let named = try withoutInheritedNames(sobject, held: held, deadline: deadline)
                let key = KeyDescription(named, id: KeyID(kid), certificate: value)
                keys.append(key)
                keys += FortanixIssuers.descriptions(of: key, metadata: sobject.customMetadata)
            }
        }
        return KeyPage(keys: keys, next: next)
    }

    /// The API's own default, and its maximum.
    private static var pageSize: Int { 1_000 }

    /// No KMS allows less per page.
    private static var smallestPage: Int { 100 }

    /// Some versions list certificates without their value; then it is asked for one by one.
    private func certificate(_ sobject: Sobject, kid: String, deadline: Deadline) throws(BackendError) -> Data? {
        guard sobject.objType == .certificate, sobject.value == nil else { return sobject.value }
        let call = KMSCall(path: "/crypto/v1/keys/info?show_value=true", doing: "get certificate \(kid)")
        do throws(BackendError) {
            return try session.call(call, SobjectDescriptor(kid: kid), as: Sobject.self, deadline: deadline).value
        } catch {
            switch error.kind {
            case .unauthenticated, .unavailable, .timedOut, .throttled, .noMemory, .cancelled: throw error
            case .forbidden, .notFound, .conflict, .invalid, .tooLong, .protocolViolation, .unsupported:
                Log.warning(error.message)
                return nil
            }
        }
    }

    /// POST /crypto/v1/keys/info.
    package func describe(_ key: KeyID, deadline: Deadline) throws(BackendError) -> KeyDescription {
        if let id = FortanixIssuers.leaf(of: key) {
            let leaf = try sobject(id, doing: "describe \(id)", deadline: deadline)
            let issuers = FortanixIssuers.descriptions(
                of: KeyDescription(leaf, id: id, certificate: nil), metadata: leaf.customMetadata)
            guard let issuer = issuers.first(where: { $0.id == key }) else {
                throw BackendError(.notFound, "describe \(key): the certificate has no such intermediate")
            }
            return issuer
        }
        let sobject = try sobject(key, doing: "describe \(key)", deadline: deadline)
        let value =
            key.kind == .stored ? try certificate(sobject, kid: key.text, deadline: deadline) : sobject.value
        return KeyDescription(try withoutInheritedNames(sobject, deadline: deadline), id: key, certificate: value)
    }

    func sobject(_ key: KeyID, doing: String, deadline: Deadline) throws(BackendError) -> Sobject {
        let call = KMSCall(path: "/crypto/v1/keys/info?show_pub_key=true", doing: doing)
        let descriptor = try SobjectDescriptor(key, doing: doing)
        let sobject = try session.call(call, descriptor, as: Sobject.self, deadline: deadline)
        try key.check(sobject.kid, doing: doing)
        return sobject
    }
}

/// A list answer: an array, or an object with `items`. Entries that cannot be read do not spoil the others.
struct FortanixKeyList: Decodable {
    enum Entry: Decodable {
        case readable(Sobject)
        case unreadable(kid: String?, reason: String)

        private struct Identity: Decodable { var kid: String? }

        var kid: String? {
            switch self {
            case .readable(let sobject): sobject.kid
            case .unreadable(let kid, _): kid
            }
        }

        init(from decoder: any Decoder) throws {
            do {
                self = .readable(try Sobject(from: decoder))
            } catch {
                let kid = try? Identity(from: decoder).kid
                self = .unreadable(kid: kid, reason: WireJSON.describe(error))
            }
        }
    }

    private enum CodingKeys: String, CodingKey { case items }

    let entries: [Entry]

    /// Decodes only a short response, because one with a key is longer.
    static func isEmpty(_ response: HTTPResponse) -> Bool {
        response.body.count < 256 && (try? WireJSON.decode(Self.self, response, doing: ""))?.entries.isEmpty == true
    }

    init(from decoder: any Decoder) throws {
        if let container = try? decoder.container(keyedBy: CodingKeys.self) {
            entries = try container.decode([Entry].self, forKey: .items)
        } else {
            entries = try decoder.singleValueContainer().decode([Entry].self)
        }
    }
}
