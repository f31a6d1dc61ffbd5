// SPDX-License-Identifier: Apache-2.0

/// The `app_type` of the two apps that `kmsctl server add` creates.
package enum ServerAppType {
    package static var signing: String { "kms-server" }
    /// In kmsd, such an app can delete itself, so that its API key works for only one setup.
    package static var setup: String { "kms-server-setup" }
    package static var renewer: String { "kmsctl renewer" }
}
