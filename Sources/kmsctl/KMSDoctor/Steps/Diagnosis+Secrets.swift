// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSClient
import KMSFleet
import KMSNginx
import KMSRenewal
import KMSSupport
import OpenSSLCrypto

extension Diagnosis {
    /// Reports secrets on this machine's disk: private keys in the given files, and credentials that every user can read.
    mutating func secrets(keyFiles: [String], nginx: NginxConfiguration?) {
        for path in keyFiles { keyFile(path) }
        var search = CredentialSearch()
        let legoFiles = SiteVariables.patterns.flatMap(NginxConfiguration.expand)
        for path in legoFiles { search.add(path, .lego) }
        search.addMachine()
        for path in keyFiles { search.add(path, .keyReference) }
        // The step nginx reports a configuration that cannot be read.
        if let nginx {
            for path in nginx.paths { search.add(path, .other) }
            for value in nginx.keys { search.add(nginx.resolve(value), .keyReference) }
        }
        let reset: String = " " + (targets.first?.slot ?? Configuration.Slot()).remedies.exposedCredential
        for finding in search.findings {
            let remedy =
                if finding.isInUnitEnvironment {
                    "Put the credential into a file with mode 0600, and set the variable to file:/path." + reset
                } else if legoFiles.contains(finding.path) {
                    "Run `chmod 0600 \(finding.path.shellWord)`. Then replace the credential where it was issued."
                } else if finding.format == .openSSL {
                    "Move the credential into a file with mode 0600, and write file:/path in its place. Keep this file"
                        + " readable, because other users' OpenSSL needs it." + reset
                } else {
                    "Run `chmod o-rwx \(finding.path)`, or move the credential into a file with mode 0600 (file:/path)."
                        + reset
                }
            warn(
                .configuration, slot: nil, subject: finding.path,
                "\(finding.place): every user of this machine can read \(finding.what)"
                    + (finding.isInUnitEnvironment ? " with `systemctl show`" : ""),
                remedy: remedy)
        }
    }

    private mutating func keyFile(_ path: String) {
        let kind: KeyFileKind
        do {
            kind = try KeyFiles.kind(of: path)
        } catch {
            fail(.openssl, subject: Redaction.path(path), error)
            return
        }
        switch kind {
        case .reference: pass(.openssl, subject: path, "\(path) is a key reference, and has no private key")
        case .hsmReference:
            pass(.openssl, subject: path, "\(path) is an HSM key reference, and has no private key")
        case .privateKey:
            warn(
                .openssl, slot: nil, subject: path, "\(path) is a real private key, not a key reference",
                remedy: KeyFileKind.privateKeyRemedy)
        case .encrypted:
            warn(
                .openssl, slot: nil, subject: path, "\(path) is encrypted, and probably a real private key",
                remedy: KeyFileKind.privateKeyRemedy)
        }
    }
}

extension CredentialSearch {
    /// Adds what this process's environment names, and the places that the manual and the vendors' recipes use.
    fileprivate mutating func addMachine() {
        for name in Self.variables {
            if let value = Environment.value(name) { follow(name, value) }
        }
        let places: [(Format, [String])] = [
            (.module, Configuration.defaultPaths),
            (.openSSL, ["/etc/ssl/openssl.cnf", "/etc/pki/tls/openssl.cnf", "/etc/kms-pkcs11/*.cnf"]),
            (.unit, ["/etc/systemd/system/*.service", "/etc/systemd/system/*service.d/*.conf"]),
            (.other, ["/etc/environment", "/etc/default/*", "/etc/sysconfig/*", "/etc/postgresql/*/*/environment"]),
            (.other, ["/etc/apache2/envvars", "/usr/local/sbin/nginx", "/etc/kms-pkcs11/*"]),
        ]
        if let path = OpenSSLConfiguration.defaultPath { add(path, .openSSL) }
        for (format, patterns) in places {
            for path in patterns.flatMap(NginxConfiguration.expand) { add(path, format) }
        }
    }
}
