// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx
import KMSRenewal
import KMSServing
import KMSSupport

/// The test orders with which an adoption proves the renewal of its sites.
enum TestOrders {
    /// CAs limit the number of orders. Let's Encrypt also limits a burst of nonces to this.
    static var maxCount: Int { 10 }

    /// Tests the sites that this server will renew by itself. A failure undoes the adoption.
    static func ofThisServer(
        _ items: [AdoptionPlan.Item], _ nginx: LocalNginx, _ host: MachineSettings, connect: @escaping Connect
    ) throws {
        let renewed = items.filter { $0.site.renewal != nil }
        guard !renewed.isEmpty else { return }
        let renewer = ServerRenewer(try nginx.reread(), host)
        // Each CA comes first once, so that all are tested.
        var servers: Set<String?> = []
        let byNovelty = Dictionary(grouping: renewed) { servers.insert($0.site.renewal?.server).inserted }
        let chosen = (byNovelty[true, default: []] + byNovelty[false, default: []]).prefix(maxCount)
        var failures: [(name: String, failure: CommandFailure)] = []
        let tests = chosen.map { item in
            Result {
                var job = try renewer.job(for: InstalledSite(item.site, in: nginx.directory), connect: connect)
                // After a failure, no `site` command would find the site.
                job.selector = nil
                // lego's own port, a hook or a DNS provider may serve only one order at a time.
                job.state.hasOwnLock = job.acme.map { $0.options.has("http.webroot") && !$0.options.hasHook } ?? false
                return job
            }
        }
        for (item, result) in zip(chosen, try ConcurrentTests.run(tests)) {
            do {
                guard let problem = try result.get().downgrade else { continue }
                throw CommandFailure(
                    .issuance, problem.message, remedy: "Specify the site's own CA with --acme-server.")
            } catch var failure as CommandFailure {
                let name = item.members[0].use.title
                failure.message = "the test renewal of \(name) failed: \(failure.message)"
                failures.append((name, failure))
            }
        }
        guard var last = failures.last?.failure else { return }
        for (_, failure) in failures.dropLast() { Output.note(failure.message) }
        var remedies = [last.remedy]
        if renewed.contains(where: { $0.site.renewal?.httpPort != nil }), last.code == .issuance {
            remedies.append("Servers behind a load balancer need `kmsctl renewer setup`: see nginx.md.")
        }
        if failures.count < items.count {
            remedies.append(
                "To adopt the other sites, add:" + failures.map { " --except " + $0.name.shellWord }.joined())
        }
        last.remedy = remedies.compactMap(\.self).joined(separator: " ")
        throw last
    }

    /// Tests the renewer's new sites if this machine is the renewer, and returns a sentence with the result.
    ///
    /// A failure does not undo the adoption, because its cause can be a server that is adopted next.
    static func atRenewer(_ record: RenewerRecord, keys: [String], _ options: ConnectionOptions) -> String {
        let later = "Its next runs test that, and `kmsctl status` there shows the result."
        do {
            let own = try CommandAccess(options, state: nil).renewersOfChosenKMS().first {
                $0.settings.account == record.thumbprint
            }
            guard let renewer = own, try renewer.servers().allAnswer(for: record.thumbprint) else { return later }
            let tasks = try RenewerPlan(renewer, selection: Array(keys.prefix(maxCount))).tasks
            defer { try? RenewerRun.reportRecords(of: renewer) }
            let jobs = tasks.filter { $0.result?.needsTest != false }.map { task in Result { try task.job.get() } }
            for result in try ConcurrentTests.run(jobs) {
                if let problem = try result.get().downgrade { throw problem }
            }
            return "A test order has succeeded for \(tasks.count) of them."
        } catch {
            return
                "Warning: a test order has failed. \(CommandFailure(error).sentence) `kmsctl status` shows the retries."
        }
    }
}
