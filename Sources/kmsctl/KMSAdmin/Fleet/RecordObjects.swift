// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSFleet
import KMSSupport

extension [Sobject] {
    /// The renewer's record among the objects of one group. A disabled one is returned only if none is enabled.
    func soleRenewerRecord() throws -> Sobject? {
        let enabled = filter { $0.isRenewerRecord && $0.enabled }
        guard enabled.count > 1 else { return enabled.first ?? first(where: \.isRenewerRecord) }
        let names = enabled.map { "\"\($0.name ?? "")\" (\($0.kid ?? ""))" }.sorted()
        throw CommandFailure(
            .refused, "the group has several renewer records: \(names.joined(separator: ", "))",
            remedy: "Check who created them with `kmsctl audit`, and run `kmsctl key delete ID` for the wrong one.")
    }
}

extension KeyManager {
    /// The objects without those that only hold a renewer's record.
    package func withoutRenewerRecords(_ objects: [Sobject]) -> [Sobject] {
        guard objects.contains(where: { $0.name == RenewerRecord.transitKey }), (try? soleRenewer()) != nil else {
            return objects.filter { !$0.isRenewerRecord }
        }
        return objects.filter { $0.name != RenewerRecord.transitKey }
    }

    /// Fails if a command for keys names a renewer's record. Its ID stays usable, to remove a duplicate.
    package func refuseRenewerRecord(named name: String) throws {
        guard name.hasSuffix(RenewerRecord.name(ofGroup: "")), let object = try existing(name),
            withoutRenewerRecords([object]).isEmpty
        else { return }
        let group = view(object).group ?? "GROUP"
        throw CommandFailure(
            .refused, "\"\(name)\" is no key: it tells the web servers who renews their certificates",
            remedy: "To end all renewals of its group, run `kmsctl renewer remove --group \(group.shellWord)`.")
    }
}
