// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSRenewal
import KMSServing
import KMSSites
import KMSSupport
import OpenSSLCrypto

struct SiteRotate: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "rotate", abstract: "Give a site a new key and certificate.",
            discussion: """
                Run it as root on the group's renewer, or on a server that renews by itself. For example:

                  kmsctl site rotate www.example.com

                Change the algorithm of a whole group:

                  kmsctl site rotate --all --group web --key-type P-384

                After a break-in, replace all keys of the group:

                  kmsctl site rotate --all --group web --compromised

                The old key of an ACME site signs until 30 days after its certificate expires. With --compromised, kmsctl \
                instead waits until the web servers report the new certificate, and then revokes all earlier versions of the \
                key and their certificates. If the command stops, the renewer finishes that, and status fails until then.
                """)
    }

    @Argument(help: "Server name or key of the site.")
    var name: String?
    @Option(help: ArgumentHelp("Group of the site, if the KMS has several.", valueName: "name"))
    var group: String?
    @Flag(
        help:
            "Rotate every site of --group, or else of this self-renewing server. One that fails does not hold up the others."
    )
    var all: Bool = false
    @Option(
        help: ArgumentHelp(
            "Change the key to this type, unless the site has it. Default: the key's own, or after an imported key at least \(TLSKeyType.defaultEC.rawValue) or \(TLSKeyType.defaultRSA.rawValue).",
            valueName: "type"))
    var keyType: TLSKeyType?
    @Flag(help: "Also revoke the old keys and certificates.")
    var compromised: Bool = false
    @Flag(help: "With --compromised, start anew, because the replacement key is compromised too.")
    var again: Bool = false
    @Flag(name: .shortAndLong, help: "Revoke without confirmation. Required if standard input is not a terminal.")
    var yes: Bool = false
    @Option(
        help: ArgumentHelp(
            "On a web server without a renewer: move the site to the key with this name, which is generated if it is missing.",
            valueName: "name"),
        transform: ObjectName.parse)
    var key: String?
    @OptionGroup var order: SiteOrderOptions
    @OptionGroup var nginx: NginxOption
    @OptionGroup var options: ConnectionOptions

    private struct Result: Encodable {
        let key: String
        let key_type: String?
        let serial: String
        let not_after: String
        let csr: String?
        let revoked_serials: [String]
        let revoked_keys: [String]
    }

    private struct Job {
        let site: StoredSite
        let access: any RotationAccess
        let rotation: SiteRotation
        /// Whether it continues a recorded theft.
        let resumes: Bool
        /// Why the site gets no new key.
        var reasonToKeep: String?
        /// The CSR, if a CA without ACME is next.
        var request: String?
    }

    func validate() throws {
        guard all == (name == nil) else { throw ValidationError("Specify either a site or --all.") }
        if all, order.csr != nil { throw ValidationError("--all takes no --csr.") }
        if key != nil, all || compromised { throw ValidationError("--key takes neither --all nor --compromised.") }
        if keyType != nil, compromised {
            throw ValidationError("Replace a stolen key first, and then change its type.")
        }
        if keyType != nil, key != nil {
            throw ValidationError("--key-type chooses a new key by itself, so omit --key.")
        }
        if again, !compromised { throw ValidationError("--again needs --compromised.") }
        if compromised, !yes { try Confirmation(verb: "revoke").requireTerminal() }
    }

    func run() throws {
        let own = all && group != nil ? nil : try SelfRenewal(of: name, nginxConf: nginx.nginxConf, options)
        guard let own, own.renewsSite || key != nil else {
            guard key == nil else { throw ValidationError("Run the command with --key as root on the web server.") }
            guard !all || group != nil else { throw ValidationError("--all needs --group.") }
            return try FleetAccess.changing(rotateInGroup)
        }
        guard order.csr == nil else {
            throw CommandFailure(.input, "this server orders the site's certificates", remedy: "Omit --csr.")
        }
        if let key { return try SyncReport.finish(own.move(to: key), asJSON: options.json) }
        var batch = SiteBatch(namesSites: all || own.sites.count > 1)
        let jobs = batch.map(own.sites, \.title) { site in
            let access = try SelfRenewedSite(site, of: own)
            try own.provideKey(site.key ?? site.name, for: site)
            return try plan(access.stored(), access, isAmongMany: all || own.sites.count > 1)
        }
        try SelfRenewal.explainingDenial { try rotate(jobs, &batch) {} }
    }

    private func rotateInGroup() throws {
        try order.checkPlace()
        let fleet = try SiteArgument.fleet(
            for: .change, site: name, group: group, options, state: order.directory.state)
        var batch = SiteBatch(namesSites: all)
        let jobs = batch.map(try sites(of: fleet), \.title) { site in
            let job = try plan(site, fleet, isAmongMany: all)
            try checkPlace(of: job, fleet)
            return job
        }
        if all { for (key, failure) in fleet.contents.damaged { batch.add(failure, of: key) } }
        try rotate(jobs, &batch) {
            // Other machines learn from the renewer's report whether a stolen key is left.
            try? jobs.lazy.compactMap { fleet.localRenewer(of: $0.site) }.first.map(RenewerRun.reportRecords)
        }
    }

    private func rotate(_ planned: [Job], _ batch: inout SiteBatch, afterRevocation: () -> Void) throws {
        var jobs = planned
        if compromised, !yes, !jobs.isEmpty {
            let verb = jobs.allSatisfy(\.resumes) ? "Continue to replace" : "Replace"
            try Confirmation(verb: "revoke").ask(
                "\(verb) the key of \(Output.firstFew(jobs.map(\.site.title))), and revoke its earlier keys and certificates?"
            )
        }
        if compromised {
            jobs = replaceStolenKeys(jobs, &batch)
            afterRevocation()
            if let job = planned.first { try? noteRemainingKeys(of: job.site, job.access.kms()) }
        } else {
            // Each site gets its key before the first order, so that the renewer can finish them all.
            Interruption.explain(
                "interrupted; the timers finish each site that has its new key. Repeat the command for the others.")
            jobs = batch.map(jobs, \.site.title) { job in
                if job.reasonToKeep == nil { try job.rotation.provideKey(as: keyType) }
                return job
            }
            jobs = batch.map(jobs, \.site.title) { job in
                var job = job
                if job.reasonToKeep == nil { job.request = try job.rotation.rotate() }
                return job
            }
        }
        if !jobs.isEmpty { try show(jobs) }
        try batch.finish(asJSON: options.json)
    }

    private func sites(of fleet: FleetAccess) throws -> [StoredSite] {
        if let name { return [try fleet.site(named: name)] }
        let sites = try fleet.sites(ofGroup: group ?? "")
        guard sites.isEmpty, fleet.contents.damaged.isEmpty else { return sites }
        throw CommandFailure(.notFound, "the group \"\(group ?? "")\" has no site", remedy: "See `kmsctl site list`.")
    }

    private func plan(_ site: StoredSite, _ fleet: any RotationAccess, isAmongMany: Bool) throws -> Job {
        let rotation = try SiteRotation(site, fleet, order.siteWait)
        let resumes = compromised && !again && rotation.meansRecordedTheft
        let change = try keyType.map {
            KeyTypeChange(to: try $0.checked(), isForMany: isAmongMany, isForced: order.force)
        }
        let reason = try change?.reasonToKeep(site, fleet)
        if reason == nil { try check(site, rotation, fleet, resumes: resumes) }
        return Job(site: site, access: fleet, rotation: rotation, resumes: resumes, reasonToKeep: reason)
    }

    /// Takes each step for all sites first, so that the renewer can finish them all, and the servers' sync is awaited once.
    private func replaceStolenKeys(_ planned: [Job], _ batch: inout SiteBatch) -> [Job] {
        Interruption.explain("interrupted; a stolen key may still sign. Repeat the command.")
        var jobs = batch.map(planned, \.site.title) { job in
            try job.rotation.declareTheft(resumes: job.resumes)
            return job
        }
        jobs = batch.map(jobs, \.site.title) { job in
            guard let request = try job.rotation.replaceStolenKey() else { return job }
            try order.write(request, forKey: job.site.key).forEach(Output.note)
            throw CommandFailure(
                .temporary, "nothing was revoked yet, because the new key of \(job.site.title) has no certificate",
                remedy:
                    "Store one for the CSR of --csr with `\(FleetAccess.importCommand(for: job.site.key))`, and repeat this command."
            )
        }
        var wait = order.siteWait
        jobs = batch.map(jobs, \.site.title) { job in
            do {
                try job.rotation.revokeStolenKey(after: wait)
            } catch let failure as CommandFailure where failure.code == .temporary {
                wait = SiteWait(seconds: 0, isForced: order.force)
                throw failure
            }
            return job
        }

        return jobs
    }

    private func show(_ jobs: [Job]) throws {
        var lines = try jobs.flatMap { job -> [String] in
            if let reason = job.reasonToKeep { return [reason] }
            if let request = job.request { return try order.write(request, forKey: job.site.key) }
            return try summary(of: job, isServedHere: job.access.syncThisMachine(for: job.site))
        }
        let isChanged = jobs.contains(where: \.rotation.isChanged)
        if compromised, isChanged, jobs.contains(where: { $0.site.record?.issuer == nil }) {
            lines.append(
                "To find certificates that kmsctl has not ordered or stored, search Certificate Transparency logs.")
        }
        if compromised, let fallback = (try? options.target(for: .keys(.read)))?.slot.fallback {
            Output.note("the fallback \"\(fallback)\" has its own copy of the old key; stop it there, with --slot")
        }
        let results = jobs.map { job in
            Result(
                key: job.rotation.key, key_type: job.rotation.chain.keyKind?.name, serial: job.rotation.chain.serial,
                not_after: Timestamp(seconds: job.rotation.chain.expiry).rfc3339,
                csr: job.request == nil ? nil : order.csr,
                revoked_serials: job.rotation.revokedSerials, revoked_keys: job.rotation.revokedKeys)
        }
        guard !all, let result = results.first else {
            return try Output.show(["sites": results], changed: isChanged, asJSON: options.json) { lines.printableText }
        }
        try Output.show(result, changed: isChanged, asJSON: options.json) { lines.printableText }
    }

    private func noteRemainingKeys(of site: StoredSite, _ kms: any KeyManager) throws {
        kms.noteRemaining(
            "the old key can still sign", for: try kms.reportedServers(ofGroup: site.groupID) ?? [],
            step: "repeat `kmsctl key copy`, and revoke the old versions there")
    }

    private func check(_ site: StoredSite, _ rotation: SiteRotation, _ fleet: any RotationAccess, resumes: Bool) throws
    {
        if rotation.isManual, order.csr == nil, !resumes {
            let option = compromised ? " --compromised" : keyType.map { " --key-type \($0.rawValue)" } ?? ""
            let command = "kmsctl site rotate \(site.key.shellWord)\(option) --csr FILE"
            throw CommandFailure(
                .input, "\(site.title) gets its certificates from a CA without ACME",
                remedy: all ? "Run `\(command)`." : "Add --csr FILE.")
        }
        if !rotation.isManual, order.csr != nil {
            throw CommandFailure(.input, "the renewer orders the certificates of \(site.title)", remedy: "Omit --csr.")
        }
        if order.csr != nil { try fleet.kms().requireSigningLogin() }
    }

    private func checkPlace(of job: Job, _ fleet: FleetAccess) throws {
        let site = job.site
        guard compromised, !job.rotation.isManual, !job.rotation.isRenewedHere else { return }
        if let damage = fleet.access.damage.first { throw damage }
        throw CommandFailure(
            .input,
            site.record?.issuer == nil
                ? "this machine lacks the ACME account that revokes the certificates of \(site.title)"
                : "only the renewer replaces a stolen key of \(site.title)",
            remedy: "Run this command as root on the renewer, \(fleet.renewer(of: site)?.host ?? "").")
    }

    private func summary(of job: Job, isServedHere: Bool) throws -> [String] {
        let site = job.site
        let rotation = job.rotation
        guard rotation.isChanged || !compromised else {
            return [
                "The compromised key of \(site.title) is already replaced and revoked; nothing was changed.",
                "If the current key is compromised too, add --again.",
            ]
        }
        let type =
            keyType == nil && rotation.chain.keyKind == site.chain.keyKind
            ? "" : "\(rotation.chain.keyKind?.name ?? "") "
        let new: String = "\(site.title) has a new \(type)key and certificate: \(rotation.chain.summary)."
        let revokes = try job.access.kms().storesChains
        guard compromised else {
            let advice = "Once no server uses the old key, disable it with `kmsctl key disable`."
            return [new, LocalSync.summary(isServedHere: isServedHere)] + (revokes ? [] : [advice])
        }
        let certificate = rotation.isReplaced ? new : "\(site.title) keeps its certificate: \(rotation.chain.summary)."
        let keys =
            revokes
            ? "All earlier versions of the key are revoked as compromised."
            : "The keys of its recent certificates are disabled. Disable any older one with `kmsctl key disable`."
        let unrevocable = rotation.endOfUnrevocable.map {
            "Its CA publishes no revocation list, so a copy of the old key would work until \(Timestamp(seconds: $0).rfc3339)."
        }
        return [certificate, keys] + [unrevocable].compactMap(\.self)
            + rotation.revokedSerials.map { "The CA has confirmed the revocation of serial \($0)." }
    }
}
