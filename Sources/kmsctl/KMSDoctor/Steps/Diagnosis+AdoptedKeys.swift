// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet
import KMSNginx
import KMSSites

extension Diagnosis {
    /// Warns of what an adoption has left on disk: key files, their copies, and old certificates that a program reads.
    mutating func adoptedKeyFiles(_ setup: NginxSetup?) {
        // The step `site` reports a list of sites that cannot be read.
        guard let nginx = setup.map({ LocalNginx($0.configuration, program: $0.program) }),
            let files = try? AdoptedKeyFile.all(of: nginx)
        else { return }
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
        // The operator may have replaced a key by a reference.
        let paths: [String] = files.flatMap { [$0.location].compactMap(\.self) + $0.leftovers }.unique.filter(
            KeyFileKind.isIrreplaceable)
        guard !paths.isEmpty else { return }
        warn(
            .site, slot: nil, subject: paths.first,
            "the private keys of adopted sites are still on disk: \(Output.firstFew(paths))",
            remedy: "Run `kmsctl nginx delete-key-files`.")
    }
}
