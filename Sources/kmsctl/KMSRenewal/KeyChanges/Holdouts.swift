// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet
import KMSSupport

/// The web servers that may still sign with some versions of a site's key, by their titles.
package struct Holdouts: Equatable {
    /// These serve the site with such a version, and follow at their next sync.
    package private(set) var following: [String] = []
    /// These have stopped reporting such a version, or have not reported at all, or not since a restore.
    private(set) var unheard: [String] = []
    /// These name such a version outside the site, or have a key that kmsctl cannot identify.
    package private(set) var otherUsers: [String] = []
    /// Whether one of them is a service, which may still read its own key file.
    private var hasService: Bool = false

    init() {}

    init(of versions: some Sequence<RotationFacts.Version>, _ reports: RotationFacts.Reports) {
        let digests = Set(versions.map(\.digest))
        let group = GroupServers(reports.servers)
        let behind = reports.servings.filter { $0.site.isInUse && $0.site.publicKey.map(digests.contains) != false }
        hasService = behind.contains { $0.site.service != nil }
        following =
            behind.filter { $0.standing != .silent }.map { serving in
                (serving.site.service.map { $0 + " on " } ?? "") + group.title(of: serving.server, host: serving.host)
            }.unique
        let silent = behind.filter { $0.standing == .silent }.map { group.title(of: $0.server, host: $0.host) }
        let restored = reports.servers.filter { $0.role == .server && $0.predates_restore == true }.map(\.name)
        unheard = (silent + group.unknown + restored).unique
        if reports.isIncomplete { unheard.append("those whose reports this login cannot read") }
        otherUsers =
            reports.servers.filter { $0.mayUse(oneOf: digests) }.map { group.title(of: $0.name, host: $0.host) }.unique
    }

    package var isEmpty: Bool { self == Holdouts() }

    package var cause: String {
        let late = (following + unheard).unique
        guard late.isEmpty else {
            return "these servers have not reported the new certificate: \(Output.firstFew(late))"
        }
        return "these servers may use the old key outside the site: \(Output.firstFew(otherUsers))"
    }

    package var remedy: String {
        guard following.isEmpty, unheard.isEmpty else {
            let move = hasService ? " A service that has its own key must first move: see `kmsctl status` there." : ""
            return "Run `kmsctl nginx sync` on each.\(move) If a server is gone, run `kmsctl server remove`."
        }
        return
            "Check their other directives, such as proxy_ssl_certificate_key: kmsctl cannot rule out a path with a variable. Then run `kmsctl nginx sync` there."
    }
}

extension FleetTable.Server {
    fileprivate func mayUse(oneOf digests: Set<String>) -> Bool {
        guard let keys = unmanaged_keys else { return false }
        let isIncomplete = keys.count == ServerReport.maxUnmanagedKeys || keys.contains(ServerReport.unidentifiedKey)
        return isIncomplete || !digests.isDisjoint(with: keys)
    }
}
