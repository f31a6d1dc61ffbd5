// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL
import OpenSSLCrypto

extension OpenSSLConfiguration {
    /// The file that OpenSSL reads if OPENSSL_CONF is unset.
    package static var systemPath: String? {
        X509_get_default_cert_area().map { String(cString: $0) + "/openssl.cnf" }
    }

    /// Whether OpenSSL uses only algorithms with the property `fips=yes`.
    package var requiresFIPS: Bool {
        loaded("alg_section").contains { name, value in
            let terms = value.lowercased().filter { !$0.isWhitespace }.split(separator: ",")
            return switch name {
            case "default_properties": terms.contains("fips=yes") || terms.contains("fips")
            case "fips_mode": ["yes", "y", "true"].contains(value.lowercased())
            default: false
            }
        }
    }
}
