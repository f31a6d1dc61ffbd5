// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSSites
import OpenSSLCrypto

struct SiteRotate: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "rotate", abstract: "Give a site a new key and certificate.",
            discussion: """
                Run it as root on the group's renewer. For example:

                  kmsctl site rotate www.example.com

                A server that renews by itself has other steps: see self-renewal.md.

                The old key of an ACME site signs until 30 days after its certificate expires. With --compromised, kmsctl \
                instead waits until the web servers report the new certificate, and then revokes all earlier versions of the \
                key and their certificates. If the command stops, the renewer finishes that, and status fails until then.
                """)
    }

    @OptionGroup var subject: SiteArgument
    @Flag(help: "Also revoke the old keys and certificates.")
    var compromised: Bool = false
    @Flag(help: "With --compromised, start anew, because the replacement key is compromised too.")
    var again: Bool = false
    @Flag(name: .shortAndLong, help: "Revoke without confirmation. Required if standard input is not a terminal.")
    var yes: Bool = false
    @OptionGroup var order: SiteOrderOptions
    @OptionGroup var options: ConnectionOptions

    private struct Result: Encodable {
        let key: String
        let serial: String
        let not_after: String
        let csr: String?
        let revoked_serials: [String]
        let revoked_keys: [String]
    }

    func validate() throws {
        if again, !compromised { throw ValidationError("--again needs --compromised.") }
        if compromised, !yes { try Confirmation(verb: "revoke").requireTerminal() }
    }

    func run() throws { try FleetAccess.changing(rotate) }

    private func rotate() throws {
        try order.checkPlace()
        let fleet: FleetAccess = try subject.fleet(for: .change, options, state: order.directory.state)
        let site: StoredSite = try fleet.site(named: subject.name)
        let rotation: SiteRotation = try SiteRotation(site, fleet, order.siteWait)
        let resumes: Bool = compromised && !again && rotation.meansRecordedTheft
        try check(site, rotation, fleet, resumes: resumes)
        if compromised, !yes {
            try Confirmation(verb: "revoke").ask(
                "\(resumes ? "Continue to replace" : "Replace") the key of \(site.title), and revoke its earlier keys and certificates?"
            )
        }
        // A failed revocation of a certificate must not hide this.
        defer { if compromised { try? noteRemainingKeys(of: site, fleet.kms()) } }
        // Other machines learn from the renewer's report whether a stolen key is left.
        defer {
            if compromised, let renewer = fleet.localRenewer(of: site) { try? RenewerRun.reportRecords(of: renewer) }
        }
        let request: String? = try compromised ? rotation.replaceCompromised(resumes: resumes) : rotation.rotate()
        let lines: [String] =
            try request.map { try order.write($0, forKey: site.key, fleet) }
            ?? summary(site, rotation, isServedHere: fleet.syncThisMachine(for: site))
        if compromised, request != nil {
            lines.forEach(Output.note)
            throw CommandFailure(
                .temporary, "nothing was revoked yet, because the new key of \(site.title) has no certificate",
                remedy:
                    "Store one for the CSR of --csr with `\(try fleet.importCommand(for: site.key))`, and repeat this command."
            )
        }
        if compromised, let fallback = (try? options.target(for: .keys(.read)))?.slot.fallback {
            Output.note("the fallback \"\(fallback)\" has its own copy of the old key; stop it there, with --slot")
        }
        let result: Result = Result(
            key: site.key, serial: rotation.chain.serial, not_after: Timestamp(seconds: rotation.chain.expiry).rfc3339,
            csr: request == nil ? nil : order.csr, revoked_serials: rotation.revokedSerials,
            revoked_keys: rotation.revokedKeys)
        try Output.show(result, changed: rotation.isChanged, asJSON: options.json) { lines.printableText }
    }

    private func noteRemainingKeys(of site: StoredSite, _ kms: any KeyManager) throws {
        kms.noteRemaining(
            "the old key can still sign", for: try kms.reportedServers(ofGroup: site.groupID) ?? [],
            step: "repeat `kmsctl key copy`, and revoke the old versions there")
    }

    private func check(_ site: StoredSite, _ rotation: SiteRotation, _ fleet: FleetAccess, resumes: Bool) throws {
        if rotation.isManual, order.csr == nil, !resumes {
            throw CommandFailure(
                .input, "\(site.title) gets its certificates from a CA without ACME", remedy: "Add --csr FILE.")
        }
        if !rotation.isManual, order.csr != nil {
            throw CommandFailure(.input, "the renewer orders the certificates of \(site.title)", remedy: "Omit --csr.")
        }
        if order.csr != nil { try fleet.kms().requireSigningLogin() }
        guard compromised, !rotation.isManual, fleet.localRenewer(of: site) == nil else { return }
        if let damage = fleet.access.damage.first { throw damage }
        throw CommandFailure(
            .input, "this machine lacks the ACME account that revokes the certificates of \(site.title)",
            remedy: "Run this command as root on the renewer, \(fleet.renewer(of: site)?.host ?? "").")
    }

    private func summary(_ site: StoredSite, _ rotation: SiteRotation, isServedHere: Bool) -> [String] {
        guard rotation.isChanged || !compromised else {
            return [
                "The compromised key of \(site.title) is already replaced and revoked; nothing was changed.",
                "If the current key is compromised too, add --again.",
            ]
        }
        let new: String = "\(site.title) has a new key and certificate: \(rotation.chain.summary)."
        guard compromised else { return [new, LocalSync.summary(isServedHere: isServedHere)] }
        return [new, "All earlier versions of the key are revoked as compromised."]
            + rotation.revokedSerials.map { "The CA has confirmed the revocation of serial \($0)." }
            + [
                "The KMS knows only the certificates that it has stored. Look for others in Certificate Transparency logs."
            ]
    }
}
