// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import OpenSSLCrypto

extension StartTest {
    /// The test with only some keys. Unlike `nginx -t`, it needs no root, and creates none of the sites' files.
    package struct Keys {
        package enum Outcome {
            /// NGINX has loaded these keys.
            case loaded(Set<String>)
            case notRun(reason: String)
            case failed(CommandFailure)
        }

        private let nginx: LocalNginx
        private var configuration: NginxConfiguration { nginx.configuration }

        package init(_ nginx: LocalNginx) { self.nginx = nginx }

        /// Loads the key references. Other keys can need a passphrase, or NGINX's own environment.
        package func run(_ keys: [NginxKey]) -> Outcome {
            if let failure = lackOfEngines { return .failed(failure) }
            let needsProvider = keys.contains { $0.kind.isOwnFile || $0.kind == .ownName }
            if needsProvider, nginx.loaders.isExcludedByFIPS { return .failed(Self.fipsFailure) }
            let certificates = configuration.certificatesByKey
            let pairs = keys.filter { $0.kind == .reference || $0.kind == .nameReference }
                .compactMap { key in certificates[key.value].map { (key: key.value, certificate: $0) } }
                .filter { KeySource(withoutFile: $0.certificate) == nil }
            guard !pairs.isEmpty else { return .loaded([]) }
            guard let program = nginx.program else { return .notRun(reason: "no nginx in PATH can be run") }
            switch program.test(pairs, of: configuration) {
            case .passed: return .loaded(Set(pairs.map(\.key)))
            case .notRun(let reason): return .notRun(reason: reason)
            case .failed(let output):
                let remedy =
                    "Fix this error, or run doctor as root with the environment of NGINX, and its nginx in PATH."
                return .failed(CommandFailure(.input, "NGINX cannot load its keys: \(output)", remedy: remedy))
            }
        }

        private var lackOfEngines: CommandFailure? {
            let hasEngineKey = configuration.keys.contains {
                if case .engine? = EngineKey($0)?.loader { true } else { false }
            }
            let usesEngine = hasEngineKey || !configuration.values(of: "ssl_engine").isEmpty
            guard usesEngine, let program = nginx.program, !program.supportsEngines else { return nil }
            return CommandFailure(
                .input, "\(program.path) is built without OpenSSL engines, so it rejects ssl_engine and engine: keys",
                remedy: "Remove them, and use key references, as \"Without engines\" in pkcs11.md says.")
        }

        private static var fipsFailure: CommandFailure {
            CommandFailure(
                .input,
                "\(OpenSSLConfiguration.defaultPath ?? "openssl.cnf") enables FIPS mode without assume_fips,"
                    + " so NGINX cannot use keys in the KMS",
                remedy: "If your compliance policy allows it, load the provider in that file with `assume_fips = yes`"
                    + " (provider.md, FIPS).")
        }
    }
}
