// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSHealth

extension Lego {
    /// Tests without an order that the CA responds. It throws if lego cannot run.
    package func outage(optionsFile: String) throws -> CAOutage? {
        try checkInstallation()
        let advice = self.advice(on: nil)
        guard let outage = advice.outage else { return nil }
        let cause = CommandFailure(
            .issuance, "the renewal cannot reach its CA \(server): \(outage)",
            remedy:
                "If the CA needs a proxy or a CA certificate, set https_proxy or LEGO_CA_CERTIFICATES in \(optionsFile)."
        )
        return CAOutage(url: server, cause: cause, isTemporary: advice.isOutageTemporary)
    }
}
