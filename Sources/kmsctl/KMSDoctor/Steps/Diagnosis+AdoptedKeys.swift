// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet
import KMSNginx
import KMSServing
import KMSSites

extension Diagnosis {
    /// Warns of the copies of an adopted key, and of old certificates that a program reads.
    mutating func adoptedKeyFiles(of nginx: LocalNginx) {
        for reader in (try? FileUsers.readersOfOutdatedFiles(nginx)) ?? [] {
            warn(
                .site, slot: nil, subject: nil, reader,
                remedy: "Give that program the new certificate, or one of its own.")
        }
        if let copies = try? KeyCopies.ofServedKeys(nginx), !copies.isEmpty {
            warn(
                .site, slot: nil, subject: copies.first,
                "other files have the private key of a site: \(Output.firstFew(copies))",
                remedy: "Delete them once no program needs them, or replace the key with `kmsctl site rotate`.")
        }
    }
}
