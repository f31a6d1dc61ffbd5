// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSClient
import KMSNginx

/// Lets doctor test the settings in NGINX's systemd unit.
enum NginxVariables {
    private static var names: [String] {
        ["FORTANIX_API_ENDPOINT", "FORTANIX_API_KEY", "CLOUDHSM_PIN", "OPENSSL_CONF"] + Configuration.pathVariables
    }

    /// Copies them into this process if that lacks an endpoint or a credential, or if NGINX needs its engine.
    ///
    /// - Returns: the names of the copied variables.
    static func adoptIfNeeded(of nginx: LocalNginx) -> [String] {
        let usesEngine = nginx.configuration.keys.contains { EngineKey($0) != nil }
        guard usesEngine || !hasConnection, let variables = NginxUnit.variables(of: nginx) else { return [] }
        // A shell with its own settings can mean another KMS, which must not get NGINX's credential.
        let own = (names + ["KMS_PKCS11_API_ENDPOINT", "KMS_PKCS11_ENDPOINTS", "BAO_ADDR", "VAULT_ADDR"]).filter {
            Environment.value($0) != nil
        }
        guard own.allSatisfy({ Environment.value($0) == variables[$0] }) else { return [] }
        let missing = variables.filter { names.contains($0.key) && !own.contains($0.key) }
        for (name, value) in missing { setenv(name, value, 1) }
        return missing.keys.sorted()
    }

    private static var hasConnection: Bool {
        guard let slot = (try? Configuration.load(environment: Environment.value))?.slots.first else { return false }
        return !slot.endpoints.isEmpty && slot.credential != nil
    }
}
