// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import KMSModel

/// The requested name belongs to an object whose deletion is scheduled.
package struct PendingNameConflict: Error {
    let holder: Sobject
    let date: Timestamp

    /// The response. Only a caller who can see the object learns of its deletion.
    package func error(for principal: Principal) -> KMSError {
        guard Policy.isVisible(holder, to: principal) else { return .objectExists }
        return .conflict(
            "An object with this name already exists. It is scheduled for deletion, and keeps its name until "
                + "\(date.rfc3339); restore it, delete it now, or choose another name")
    }
}
