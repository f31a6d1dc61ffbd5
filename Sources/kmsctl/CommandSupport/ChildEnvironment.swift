// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import Glibc

/// Selects the environment variables that another program inherits.
package struct ChildEnvironment: Sendable {
    private let isInherited: @Sendable (String) -> Bool
    /// The variables to select from; nil for those of this process.
    private var source: [String: String]?
    private var added: [String: String] = [:]

    private init(isInherited: @escaping @Sendable (String) -> Bool) { self.isInherited = isInherited }

    /// The search path, locale, proxy and TLS trust.
    package static var basic: ChildEnvironment { ChildEnvironment(isInherited: isBasic) }

    /// Exactly these variables.
    package static func only(_ variables: [String: String]) -> ChildEnvironment {
        ChildEnvironment { _ in true }.selecting(from: variables)
    }

    /// For a program that may load the module. With `env:NAME`, any variable can be its credential.
    package static var module: ChildEnvironment { ChildEnvironment { !isAdministrators($0) } }

    /// For `nginx -t`, to learn whether NGINX would start. Our NGINX module then lets no single key fail the test.
    package static var nginxTest: ChildEnvironment {
        var environment = module
        environment.added["KMS_NGINX_START_TEST"] = "1"
        return environment
    }

    /// - Parameters:
    ///   - provider: the service that answers the challenge. Each has its own variables, so unknown ones are inherited.
    ///   - runsScript: a user's script may call any cloud or Vault.
    package static func lego(provider: String?, runsScript: Bool) -> ChildEnvironment {
        ChildEnvironment { name in
            if isBasic(name) || name.hasPrefix("LEGO_") { return true }
            guard provider != nil || runsScript else { return false }
            if let service = services.first(where: { $0.prefixes.contains(where: name.hasPrefix) }) {
                return runsScript || service.providers.contains { $0 == provider }
            }
            return !kmsPrefixes.contains(where: name.hasPrefix) && !Environment.wasRead(name)
        }
    }

    /// The same selection from other variables than this process's.
    package func selecting(from variables: [String: String]?) -> ChildEnvironment {
        var copy = self
        copy.source = variables
        return copy
    }

    package var variables: [String: String] {
        (source ?? ProcessInfo.processInfo.environment).filter { isInherited($0.key) }.merging(added) { $1 }
    }

    /// Each entry has the form `NAME=value`.
    var entries: [String] { variables.map { "\($0.key)=\($0.value)" } }

    /// Searches the child's PATH, if that can differ from this process's. Returns nil if the program is not there.
    func path(of program: String) -> String? {
        guard let directories = source?["PATH"], !program.contains("/") else { return program }
        return Subprocess.programs(named: program, in: directories).first
    }

    private static let kmsPrefixes: [String] = ["FORTANIX_", "CLOUDHSM_", "KMS_PKCS11_", "KMSCTL_", "KMSD_"]

    /// The same credential can serve a KMS and a DNS provider.
    private static let services: [(prefixes: [String], providers: [String])] = [
        (["AWS_"], ["route53", "lightsail", "s3"]),
        (["AZURE_", "IDENTITY_", "IMDS_", "MSI_"], ["azure", "azuredns"]),
        (["GOOGLE_APPLICATION_", "GOOGLE_CLOUD_", "GCE_", "CLOUDSDK_"], ["gcloud"]),
        (["BAO_", "VAULT_"], []),
    ]

    private static func isAdministrators(_ name: String) -> Bool {
        name == "KMSCTL_PASSWORD" || name == "KMSCTL_CODE" || name.hasPrefix("KMSD_")
    }

    package static func isBasic(_ name: String) -> Bool {
        ["PATH", "HOME", "USER", "LANG", "TZ", "TMPDIR", "GODEBUG"].contains(name)
            || ["LC_", "LD_", "SSL_CERT_"].contains(where: name.hasPrefix)
            || isProxySetting(name)
    }

    package static func isProxySetting(_ name: String) -> Bool {
        ["http_proxy", "https_proxy", "no_proxy"].contains(name.lowercased())
    }
}
