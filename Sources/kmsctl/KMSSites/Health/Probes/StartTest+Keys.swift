// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSNginx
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

        private let configuration: NginxConfiguration
        private let program: NginxProgram?

        package init(_ configuration: NginxConfiguration, program: NginxProgram?) {
            self.configuration = configuration
            self.program = program
        }

        /// - Parameters:
        ///   - keys: values of `ssl_certificate_key` lines.
        ///   - isExcludedByFIPS: whether a key needs our provider, which FIPS mode keeps OpenSSL from using.
        package func run(_ keys: [String], isExcludedByFIPS: Bool) -> Outcome {
            if let failure = lackOfEngines { return .failed(failure) }
            if isExcludedByFIPS { return .failed(Self.fipsFailure) }
            let certificates = configuration.certificatesByKey
            let pairs = keys.compactMap { key in certificates[key].map { (key: key, certificate: $0) } }
                .filter { !$0.certificate.contains("$") && !$0.certificate.hasPrefix("data:") }
            guard !pairs.isEmpty else { return .loaded([]) }
            guard let program else { return .notRun(reason: "no nginx in PATH can be run") }
            switch program.test(pairs, of: configuration) {
            case .passed: return .loaded(Set(pairs.map(\.key)))
            case .notRun(let reason): return .notRun(reason: reason)
            case .failed(let output):
                return .failed(Self.failure(output, usesEngine: pairs.contains { $0.key.hasPrefix("engine:") }))
            }
        }

        private var lackOfEngines: CommandFailure? {
            let hasEngineKey = configuration.keys.contains { $0.hasPrefix("engine:") }
            let usesEngine = hasEngineKey || !configuration.values(of: "ssl_engine").isEmpty
            guard usesEngine, let program, !program.supportsEngines else { return nil }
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

        private static func failure(_ output: String, usesEngine: Bool) -> CommandFailure {
            let hint = usesEngine ? "Check the key's label, and that NGINX loads our engine (pkcs11.md). " : ""
            return CommandFailure(
                .input, "NGINX cannot load its keys: \(output)",
                remedy: hint
                    + "Fix this error, or run doctor as root with the environment of NGINX, and its nginx in PATH.")
        }
    }
}
