// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import GRDB
internal import KMSChains
internal import KMSFleet
internal import KMSModel
internal import KMSStore
internal import KMSSupport
internal import OpenSSLCrypto

/// Reads an account's sites, servers and renewers from the database. It parses each stored chain once.
final class FleetReader: Sendable {
    struct Contents {
        var inventory: FleetInventory = FleetInventory()
        /// The stored chains, by the name of their key.
        var chains: [String: FleetStore.ChainRow] = [:]
    }

    private struct Parsed {
        let metadataHash: Int
        let chain: FleetInventory.StoredChain
    }

    /// Without its cache, OpenSSL would parse the certificates of each chain several times.
    private static let context = Result { try LibraryContext(cachesCertificates: true) }

    /// By account and object ID.
    private let parsed = Locked<[String: [String: Parsed]]>([:])

    func contents(of account: String, reports: [ReceivedReport], in db: Database) throws -> Contents {
        var contents = Contents()
        contents.inventory.groups = try FleetStore.groupNames(account: account, in: db)
        contents.inventory.apps = try apps(of: account, reporting: Set(reports.map(\.appID)), in: db)
        let rows = Dictionary(try FleetStore.chains(account: account, in: db).map { ($0.keyName, $0) }) { a, _ in a }
        var names = Set(rows.keys)
        var seenEntries: Set<Int> = []
        let appIDs = Set(contents.inventory.apps.map(\.id))
        for report in reports where appIDs.contains(report.appID) {
            for shared in report.sites where seenEntries.insert(shared.id).inserted { names.insert(shared.site.key) }
        }
        let known: [String: Parsed] = parsed.withLock { $0[account] ?? [:] }
        var current: [String: Parsed] = [:]
        for (name, group) in try FleetStore.groups(ofKeys: names, account: account, in: db) {
            var stored: FleetInventory.StoredChain = .missing
            // Anyone could give that name to a certificate in another group.
            if let row = rows[name], row.groupID == group {
                let cached = known[row.kid].flatMap { $0.metadataHash == row.metadataHash ? $0.chain : nil }
                stored = try cached ?? parse(row, account: account, in: db)
                current[row.kid] = Parsed(metadataHash: row.metadataHash, chain: stored)
                contents.chains[name] = row
            }
            contents.inventory.keys.append(FleetInventory.Key(name: name, groupID: group, stored: stored))
        }
        parsed.withLock { $0[account] = current.isEmpty ? nil : current }
        return contents
    }

    private func parse(
        _ row: FleetStore.ChainRow, account: String, in db: Database
    ) throws -> FleetInventory.StoredChain {
        let context: LibraryContext = try Self.context.get()
        guard let object = try KeyStore.find(kid: row.kid, account: account, in: db)?.object,
            let chain = try? CertificateChain(value: object.value, metadata: object.customMetadata, in: context)
        else { return .damaged }
        return .readable(FleetInventory.Chain(chain, storedAt: object.createdAt?.seconds ?? 0))
    }

    private func apps(of account: String, reporting: Set<String>, in db: Database) throws -> [FleetInventory.App] {
        let described = try FleetStore.namesakes(ofObjectsWith: RenewerRecord.field, account: account, in: db)
        let renewers = Set(described.filter { RenewerRecord($0.object.object) != nil }.map(\.appID))
        return try FleetStore.apps(including: reporting.union(renewers), account: account, in: db).map { app in
            let isRenewer: Bool = app.appType == ServerAppType.renewer || renewers.contains(app.id)
            let groups: [String] = app.groups.keys.sorted()
            return FleetInventory.App(
                id: app.id, name: app.name,
                role: app.appType == ServerAppType.signing ? .server : isRenewer ? .renewer : nil,
                groups: groups.filter { $0 == app.defaultGroup } + groups.filter { $0 != app.defaultGroup },
                managedGroups: Policy.managedGroups(of: app), createdAt: app.createdAt.seconds)
        }
    }
}
