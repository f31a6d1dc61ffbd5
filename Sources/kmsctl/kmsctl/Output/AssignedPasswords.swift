// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin

/// Warnings about approvers whose password an administrator chose. JSON output has a field instead.
extension AdminClient {
    func warnOfAssignedPasswords(_ group: GroupResponse, _ options: ConnectionOptions) {
        warnOfAssignedPasswords(group.approversWithAssignedPassword, prefix: "group \(group.name): ", options)
    }

    func warnOfAssignedPasswords(_ ids: [String]?, prefix: String = "", _ options: ConnectionOptions) {
        guard let ids, !ids.isEmpty, !options.json else { return }
        Output.note(
            "\(prefix)an administrator chose the password of these approvers, so they cannot vote yet: "
                + "\(names(of: ids.map { Creator(user: $0) })). Each must run `kmsctl password`")
    }
}
