// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSSupport
import OpenSSLCrypto

/// A DNS record that lets one ACME account order certificates for a name (RFC 8657).
package struct CAARecord: Encodable, Hashable {
    package let name: String
    /// Nil if the CA does not publish the domain by which records name it.
    package let issuer: String?
    package let account: String
    /// Whether the account places only test orders.
    let for_tests: Bool

    package static var unknownIssuer: String { "CA-DOMAIN" }

    /// The record as a line of a zone file.
    package var text: String {
        let value = "\(issuer ?? Self.unknownIssuer); accounturi=\(account)"
        let quoted = value.replacing("\\", with: "\\\\").replacing("\"", with: "\\\"")
        return "\(name). IN CAA 0 issue \"\(quoted)\"" + (for_tests ? " ; test orders" : "")
    }
}

extension RenewalJob {
    /// The records for its orders and its test orders. A missing account is registered, and nothing is ordered.
    package func caaRecords() throws -> [CAARecord] {
        guard let acme else {
            throw CommandFailure(
                .input, "the site's CA is in the KMS, and reads no DNS", remedy: "It needs no CAA record.")
        }
        let names = try siteNames ?? connect().closing { try store.current(key, $0).siteNames }
        // A wildcard's record stands at its parent.
        let domains = names.filter { AlternativeName(address: $0) == nil }.map { String($0.trimmingPrefix("*.")) }
        var test = acme
        test.options = acme.options.forDryRun
        let hasStaging = test.options.server != acme.options.server
        return try (hasStaging ? [acme, test] : [acme]).flatMap { settings in
            let lego = settings.lego
            let account = try state.whileLocked {
                try lego.checkReady()
                return try state.withScratchDirectory(lego.accountURL)
            }
            let issuer = lego.advice(on: nil).caaIdentity
            return domains.unique.map {
                CAARecord(name: $0, issuer: issuer, account: account, for_tests: lego.server != acme.options.server)
            }
        }
    }
}
