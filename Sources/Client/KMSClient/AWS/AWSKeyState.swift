// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend

extension AWSKeyMetadata {
    /// A multi-Region key keeps working while its primary region is updated.
    var isEnabled: Bool { state == "Enabled" || state == "Updating" }

    var isDisabled: Bool { state == "Disabled" }

    /// The error for a key that is not enabled, with its state and the remedy.
    ///
    /// - Parameter name: the name by which the key was requested.
    func stateError(_ name: String) -> BackendError {
        let (cause, remedy) =
            switch state ?? "unknown" {
            case "Disabled": ("disabled", "Enable it: aws kms enable-key --key-id \(id)")
            case "PendingDeletion", "PendingReplicaDeletion":
                (
                    "pending deletion",
                    "To keep it, run aws kms cancel-key-deletion --key-id \(id), then aws kms enable-key --key-id \(id)"
                )
            case "PendingImport":
                ("pending import", "Its key material is missing or has expired: aws kms import-key-material")
            case "Creating": ("still being created", "Try again in a few seconds.")
            case "Unavailable": ("unavailable", "Connect its custom key store: aws kms connect-custom-key-store")
            case let other: ("in the state \(other)", "Check it: aws kms describe-key --key-id \(id)")
            }
        return BackendError(.notFound, "the key \(name) is \(cause)", cause: .keyState, remedy: remedy)
    }
}
