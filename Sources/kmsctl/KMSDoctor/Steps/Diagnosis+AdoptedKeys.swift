// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet
import KMSNginx
import KMSSites

extension Diagnosis {
    /// Warns while the original key files of adopted sites are on disk.
    mutating func adoptedKeyFiles(_ setup: NginxSetup?) {
        // The step `site` reports a list of sites that cannot be read.
        guard let setup,
            let files = try? AdoptedKeyFile.all(of: LocalNginx(setup.configuration, program: setup.program))
        else { return }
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
