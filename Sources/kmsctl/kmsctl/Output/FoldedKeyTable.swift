import CommandSupport
// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSAdmin

/// The short form of `key list`: one row for a key, its older versions and its chains.
struct FoldedKeyTable {
    private var rows: [KeyView] = []
    private var olderVersions: [String: [KeyView]] = [:]
    private let omittedCount: Int

    init(_ views: [KeyView]) {
        let keys = Set(views.filter { !$0.isCertificate }.compactMap(\.name))
        let names = Set(views.compactMap(\.name))
        for view in views {
            let name = view.name ?? ""
            let current = Self.currentName(of: name)
            let isChain = view.isCertificate && Self.owners(ofChain: current).contains(where: keys.contains)
            if isChain { continue }
            if current != name, names.contains(current) {
                olderVersions[current, default: []].append(view)
            } else {
                rows.append(view)
            }
        }
        omittedCount = views.count - rows.count
    }

    /// kmsd and DSM call an older version `NAME (rotated at TIME)`, and the other KMSs `NAME/VERSION`.
    private static func currentName(of name: String) -> String {
        let end = name.firstRange(of: Sobject.rotationMark)?.lowerBound ?? name.lastIndex(of: "/")
        return String(name[..<(end ?? name.endIndex)])
    }

    private static func owners(ofChain name: String) -> [String] {
        name.hasSuffix("-cert") ? [name, String(name.dropLast("-cert".count))] : [name]
    }

    var text: String {
        // Only objects that PKCS#11 programs made have labels of their own, and then they matter.
        let hasLabels = rows.contains { $0.label != $0.name }
        let header = ["NAME", "TYPE", "SIZE", "STATE", "VERSIONS", "GROUP", "EXPIRES", "CERT EXPIRES", "LAST USED"]
        var table = Table(header + (hasLabels ? ["LABEL"] : []))
        for view in rows {
            let all = [view] + olderVersions[view.name ?? "", default: []]
            let versions = String(all.count)
            // After a rotation, an older version serves until the new one has a certificate.
            let expiry = view.certificate_not_after ?? all.compactMap(\.certificate_not_after).max()
            let lastUse = all.compactMap(\.last_used).filter { $0 != "never" }.max() ?? view.last_used
            let dates = [view.not_after ?? view.deactivation_date, expiry, lastUse]
            let cells =
                [view.name, view.kindName, view.sizeName, view.stateName, versions, view.group ?? view.group_id]
                + dates.map { $0.map { String($0.prefix(10)) } }
            table.add(cells + (hasLabels ? [view.label ?? view.name] : []))
        }
        let hint = "\nFor the \(omittedCount) older versions and certificates of these keys, add --all."
        return table.text(empty: "") + (omittedCount > 0 ? hint : "")
    }
}
