// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSFleet
import KMSNginx
import KMSSites
import OpenSSLCrypto

extension Diagnosis {
    /// Probes NGINX's start with only these keys. Unlike `nginx -t`, that needs no root, and creates none of the site's files.
    ///
    /// - Returns: the keys that NGINX has loaded in a test, or nil if it cannot start.
    mutating func nginxStart(_ setup: NginxSetup, keys: [NginxSetup.Key]) -> Set<String>? {
        if let obstacle = Self.obstacleToStart(setup) {
            judge(subject: setup.path, isStrict: setup.isStrict) { $0.start = .failure(obstacle) }
            return nil
        }
        let certificates = setup.configuration.certificatesByKey
        let pairs = keys.filter { Self.isTested($0, in: setup) }
            .compactMap { key in certificates[key.value].map { (key: key.value, certificate: $0) } }
            .filter { !$0.certificate.contains("$") && !$0.certificate.hasPrefix("data:") }
        guard !pairs.isEmpty else { return [] }
        switch setup.program?.test(pairs, of: setup.configuration) ?? .notRun(reason: "no nginx in PATH can be run") {
        case .passed: return Set(pairs.map(\.key))
        case .notRun(let reason):
            skip(.nginx, slot: nil, subject: setup.path, "the keys were not loaded with NGINX: \(reason)")
            return []
        case .failed(let output):
            let usesEngine = pairs.contains { $0.key.hasPrefix("engine:") }
            let hint = usesEngine ? "Check the key's label, and that NGINX loads our engine (pkcs11.md). " : ""
            let failure = CommandFailure(
                .input, "NGINX cannot load its keys: \(output)",
                remedy: hint
                    + "Fix this error, or run doctor as root with the environment of NGINX, and its nginx in PATH.")
            judge(subject: setup.path, isStrict: setup.isStrict) { $0.start = .failure(failure) }
            return nil
        }
    }

    /// Other kinds of key can need a passphrase, or contain a PIN that NGINX would print. An engine's key also needs NGINX's
    /// environment, which doctor knows only for the machine's own NGINX.
    private static func isTested(_ key: NginxSetup.Key, in setup: NginxSetup) -> Bool {
        if key.kind == .reference || key.kind == .nameReference { return true }
        guard setup.isStrict, !setup.isRequested, geteuid() == 0 else { return false }
        return key.value.hasPrefix("engine:") && !key.value.contains("pin-value")
    }

    private static func obstacleToStart(_ setup: NginxSetup) -> CommandFailure? {
        let usesEngine =
            !setup.configuration.values(of: "ssl_engine").isEmpty
            || setup.keys.contains { $0.value.hasPrefix("engine:") }
        if usesEngine, let program = setup.program, !program.supportsEngines {
            return CommandFailure(
                .input,
                "\(program.path) is built without OpenSSL engines, so it rejects ssl_engine and engine: keys",
                remedy: "Remove them, and use key references, as \"Without engines\" in pkcs11.md says.")
        }
        guard setup.loaders.isExcludedByFIPS, setup.keys.contains(where: { $0.kind.isOwnFile || $0.kind == .ownName })
        else { return nil }
        return CommandFailure(
            .input,
            "\(OpenSSLConfiguration.defaultPath ?? "openssl.cnf") enables FIPS mode without assume_fips,"
                + " so NGINX cannot use keys in the KMS",
            remedy: "If your compliance policy allows it, load the provider in that file with `assume_fips = yes`"
                + " (provider.md, FIPS).")
    }
}
