import FortanixAPI
import KMSModel

/// Which entries of the audit log are wanted, as parameters of GET /sys/v1/logs.
package struct AuditFilter {
    private(set) var query = ""

    package init() {}

    package mutating func add(_ name: String, _ value: String?) {
        if let value { query += "&\(name)=\(AdminClient.escaped(value))" }
    }
}

/// The audit log in pages, which the API answers newest first.
package struct AuditPages {
    /// Entries of one request; the API gives no more.
    private static let most = 1000

    let client: AdminClient
    package let filter: AuditFilter

    package init(client: AdminClient, filter: AuditFilter) { (self.client, self.filter) = (client, filter) }

    /// - Parameters:
    ///   - id: only entries older than this one.
    ///   - last: only entries newer than this one, if the KMS can leave out the others.
    ///   - skipped: how many of these are left out.
    package func page(
        size: Int, before id: String? = nil, after last: String? = nil, skipped: Int = 0
    ) throws -> [AuditHit] {
        var path = "/sys/v1/logs?size=\(size)" + filter.query
        if skipped > 0 { path += "&from=\(skipped)" }
        if let id { path += "&previous_id=\(AdminClient.escaped(id))" }
        if let last, try client.isKmsd() { path += "&newer_than_id=\(AdminClient.escaped(last))" }
        return try client.get(path, doing: "reading the audit log", as: AuditResponse.self).hits
    }

    /// The newest entry, with the log's reach.
    func newest() throws -> AuditResponse {
        try client.get("/sys/v1/logs?size=1" + filter.query, doing: "reading the audit log", as: AuditResponse.self)
    }

    /// A response that says how far back the log reaches, and which part of it the caller can read.
    package static func reach(_ client: AdminClient) throws -> AuditResponse {
        try AuditPages(client: client, filter: AuditFilter()).newest()
    }

    /// Hands over the newest `count` entries, or all, oldest first. Two pages are in memory, however many there are:
    /// on the way to the oldest it only notes where the pages begin, and reads them again on the way back.
    package func forEach(newest count: Int?, _ body: (AuditHit) throws -> Void) throws {
        var left = count ?? .max
        var size = min(Self.most, left)
        let newest = try page(size: size)
        var starts: [(id: String, count: Int)] = []
        var oldest = newest
        while oldest.count == size, left > size, let last = oldest.last {
            left -= size
            size = min(Self.most, left)
            let next = try page(size: size, before: last.id)
            guard !next.isEmpty else { break }
            starts.append((last.id, next.count))
            oldest = next
        }
        for (number, start) in starts.enumerated().reversed() {
            let hits = number == starts.count - 1 ? oldest : try page(size: start.count, before: start.id)
            try hits.reversed().forEach(body)
        }
        try newest.reversed().forEach(body)
    }

    /// All entries, a page at a time, or those of the newest pages.
    package func forEachNewestFirst(pages: Int = .max, _ body: (AuditHit) throws -> Void) throws {
        var last: String?
        for _ in 0..<pages {
            let hits = try page(size: Self.most, before: last)
            try hits.forEach(body)
            guard hits.count == Self.most else { return }
            last = hits.last?.id
        }
    }

    /// How many entries are older than the one with this id, as a word: counting goes no further than one page, of which
    /// a long log needs only the last entry.
    package func countOlder(than id: String) throws -> String? {
        guard try page(size: 1, before: id, skipped: Self.most - 1).isEmpty else { return "\(Self.most) or more" }
        let count = try page(size: Self.most, before: id).count
        return count == 0 ? nil : "\(count)"
    }

    /// Entries that came after the one with this id, oldest first; all when it is nil.
    ///
    /// - Parameter isSameLog: the KMS was there all the time. Else it may have been restored from a backup, and its log be
    ///   shorter than it was.
    /// - Returns: also the id to ask with next. In a shorter log it is lower, and nothing is handed over twice.
    package func newer(than id: String?, isSameLog: Bool) throws -> (hits: [AuditHit], newest: String?) {
        let size = 100
        var hits: [AuditHit] = []
        var newest: String?
        while true {
            let page = try page(size: size, before: hits.last?.id, after: isSameLog ? id : nil)
            newest = newest ?? page.first?.id ?? (isSameLog ? id : nil)
            let fresh = page.prefix { !isSeen($0.id, last: id) }
            hits += fresh
            if fresh.count < size { return (hits.reversed(), newest) }
        }
    }

    /// Ids are numbers in kmsd, and nothing known in other servers.
    private func isSeen(_ id: String, last: String?) -> Bool {
        guard let last, let number = Int64(id), let lastNumber = Int64(last) else { return id == last }
        return number <= lastNumber
    }
}

/// Values of `severity` in the API.
package enum AuditSeverity: String, CaseIterable, Sendable {
    case info = "INFO"
    case warning = "WARNING"
    case error = "ERROR"
    case critical = "CRITICAL"
}

/// Values of `action_type` in the API.
package enum AuditAction: String, CaseIterable, Sendable {
    case administrative = "ADMINISTRATIVE"
    case authentication = "AUTH"
    case cryptoOperation = "CRYPTOOPERATION"
    case plugin = "RUNPLUGIN"
    case custom = "CUSTOM"
    case other = "OTHER"
}
