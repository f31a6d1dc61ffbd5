// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSRenewal
import OpenSSLCrypto

/// Runs a job for `cert renew` or `site renew`, prints the result, and deploys it on this machine.
struct RenewalOrder {
    let subject: CertificateSubject
    let settings: Renewal.Options
    let isTest: Bool
    let options: ConnectionOptions
    let report: RunReport

    func run(_ job: RenewalJob) throws {
        defer { try? subject.renewer.map(RenewerRun.reportRecords) }
        guard !isTest else { return try test(job) }
        let key = subject.key
        let renewal = Renewal(job, settings)
        if !options.json { renewal.onRotation = { Output.note("rotated \"\(key)\"; the old key stays usable") } }
        try report.run(metrics: "kms_renewal", key: key, asJSON: options.json, chain: { renewal.current }) {
            let isRenewed = try renewal.run()
            // The deployment makes this check afterwards. A renewer's machine has no slot.
            if !subject.isServedHere, !subject.isRenewedByLocalRenewer {
                try FallbackSlot(of: options.target(for: .keys(.read)).slot, options)?.check(
                    renewal.current, ofKey: key)
            }
            return RunReport.Event(name: isRenewed ? "renewed" : "unchanged")
        }
        try subject.deploy(allowsDowngrade: settings.allowsDowngrade)
    }

    private func test(_ job: RenewalJob) throws {
        let result = try job.test(settings)
        if let problem = result.downgrade, !settings.allowsDowngrade {
            Output.note(
                "a real run with \(result.server) would not store it: \(problem.message)"
            )
        }
        try Output.show(CertificateView(result.chain, key: subject.key, event: "tested"), asJSON: options.json) {
            Output.printable(
                "\(subject.key): the dry run obtained a certificate for \(result.chain.names.text); nothing was stored")
        }
    }
}
