// SPDX-License-Identifier: Apache-2.0
internal import Glibc
internal import KMSBackend
internal import KMSModel

// What doctor says about the limits of a token.

extension LoginReport {
    /// The report of a configured token, which the module cannot replace.
    ///
    /// - Parameter token: nil if its policy denies the lookup.
    init(token: OpenBaoToken?) {
        guard let token else {
            let detail = "the token's policy denies lookup-self, so its expiry is unknown and it is never renewed"
            self.init("the token", warning: (detail, "Grant read on auth/token/lookup-self."))
            return
        }
        var limits: [String] = []
        if let uses = token.uses, uses != 0 {
            limits.append("the token has \(max(uses, 0)) uses left (num_uses), and each request consumes one")
        }
        var expiry = "does not expire"
        var end: Int64?
        if let seconds = token.seconds, seconds > 0 {
            let date = Timestamp(seconds: Int64(time(nil)) + Int64(Int32(clamping: seconds)))
            end = date.seconds
            expiry = "expires at \(date.rfc3339)"
            limits.append("the token \(expiry)\(token.renewalLimit)")
        }
        self.init("the token, which \(expiry)", expiry: end)
        lifetime = token.initialSeconds.map { Int64(Int32(clamping: $0)) }
        guard !limits.isEmpty else { return }
        warning = (
            limits.joined(separator: "; "),
            "For a server use auth = \"approle\", \"jwt\" or \"kubernetes\", which log in again. If an agent keeps the"
                + " token file current, check that the server's workers can read it."
        )
    }

    /// This report, with the limits of the token that the login has issued.
    func adding(_ auth: OpenBaoLogin.Auth) -> LoginReport {
        var report = self
        if let seconds = auth.leaseDuration, seconds > 0 {
            report.credential += "; each token is valid for \(seconds) s, and the module renews or replaces it"
        }
        if let uses = auth.uses, uses > 0 {
            let detail = "each token allows only \(uses) requests (token_num_uses), so concurrent requests may fail"
            let remedy = "Set token_num_uses=0 in the role."
            report.warning = warning.map { ("\($0.detail); \(detail)", "\($0.remedy) \(remedy)") } ?? (detail, remedy)
        }
        return report
    }
}

extension OpenBaoToken {
    /// Completes "the token expires at …".
    fileprivate var renewalLimit: String {
        guard isRenewable == true else { return " and cannot be renewed" }
        let hasMaximum = (period ?? 0) == 0 || (explicitMaxTTL ?? 0) > 0
        return ": the module renews it only during a request, so it expires while a program is idle"
            + (hasMaximum ? ", and at its maximum TTL in any case" : "")
    }
}
