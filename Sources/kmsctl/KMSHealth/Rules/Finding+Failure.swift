// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet

extension Finding {
    package init(_ kind: FindingKind, of subject: String? = nil, _ error: any Error) {
        let failure = CommandFailure(error)
        self.init(kind, of: subject, failure.message, remedy: failure.remedy)
    }
}
