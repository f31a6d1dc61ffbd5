// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
package import KMSBackend

extension KeyDescription {
    /// Whether the key may have a later certificate than this one, which programs must therefore not get.
    package var isOutdatedCertificate: Bool { ChainStanding(notes: chainNotes) != .current }
}
