// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSClient
import KMSServing
import KMSSupport
import OpenSSLCrypto

extension NginxFacts {
    /// A login with the new credential succeeds, so only these two probes show that NGINX's own may be about to end.
    package mutating func probeSettings(_ settings: Configuration, _ nginx: NginxConfiguration) {
        guard nginx.runsWithOtherSettings(than: settings.digest), let loaded = LoadedState(nginx) else { return }
        let hasNewFile = settings.slots.compactMap(\.credentialFile).contains(where: loaded.hasChangedSinceStart)
        let mayDiffer = (settings.hasFixedCredential || hasNewFile) && !Self.runsWithDefaultSettings(nginx)
        changedSettings = ChangedSettings(file: settings.source, mayHaveNewCredential: mayDiffer)
    }

    /// If so, a file that a variable names is only being tried out, as before a move to another KMS.
    private static func runsWithDefaultSettings(_ nginx: NginxConfiguration) -> Bool {
        let settings = try? Configuration.load(in: try? ToolContext.get()) {
            Configuration.pathVariables.contains($0) ? nil : Environment.value($0)
        }
        guard let digest = settings?.digest, digest.path != nil else { return false }
        return !nginx.runsWithOtherSettings(than: digest)
    }

    mutating func probeCredentialFiles(of settings: Configuration, _ nginx: NginxConfiguration) {
        guard let loaded = LoadedState(nginx) else { return }
        for file in settings.slots.compactMap(\.credentialFile)
        where loaded.hasChanged(file) && nginx.worker(denied: R_OK, to: file) != nil {
            if loaded.hasNewContent(file) { changedCredentialFile = file } else { touchedCredentialFile = file }
        }
    }

    package mutating func probeTokenFile(of slot: Configuration.Slot, _ nginx: NginxConfiguration) {
        guard let path = slot.tokenFile, let worker = nginx.worker(denied: R_OK, to: path) else { return }
        unreadableTokenFiles.append((path, worker))
    }

    /// Reads the client certificates of upstream connections, and the OCSP responses. `nginx -t` fails for an unreadable one.
    package mutating func probeCertificateUses(_ inventory: Inventory, in context: LibraryContext) {
        let nginx = inventory.uses.configuration
        for directive in NginxConfiguration.upstreamKeyDirectives.map({ String($0.dropLast("_key".count)) }) {
            for path in nginx.values(of: directive).map(nginx.resolve).unique {
                guard (try? CertificateChain(file: path).leaf.allows(.clientAuthentication, in: context)) == false
                else { continue }
                certificatesWithoutClientAuth.append((directive, path))
            }
        }
        guard !nginx.values(of: "ssl_stapling_file").isEmpty else { return }
        let replaced = Set(inventory.sites.filter { $0.isManaged && $0.store != nil }.map(\.certificateFile))
        var seen: Set<[String]> = []
        for block in inventory.uses.sites {
            guard let file = StaplingFile(of: block, in: nginx) else { continue }
            for path in block.certificates where seen.insert([file.path, path]).inserted {
                guard let chain = try? CertificateChain(file: path) else { continue }
                staplingFiles.append((file.path, path, file.isFor(chain) != false, replaced.contains(path.realPath)))
            }
        }
    }

    /// What NGINX has loaded, and would load after an upgrade.
    mutating func probeLoaders(_ inventory: Inventory) {
        let nginx = inventory.nginx
        // The provider keeps the sites up, so nothing else shows the loss of the module.
        if inventory.list.isWithoutModule != true, ProviderFile.installed(in: nginx) != nil, !nginx.hasModule {
            missingModule = (nginx.path, NginxProgram.moduleRemedy)
        }
        // With the module, this initializer cannot fail.
        if inventory.list.connection != nil, nginx.hasModule, (try? LoaderSetup(nginx))?.file != nil {
            providerFileRepair = "kmsctl nginx adopt\(nginx.option)"
        }

    }
}
