// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSRenewal

/// Runs test orders at the same time, on one thread: while lego waits for the CA, the next order starts.
final class ConcurrentTests {
    private let jobs: [Result<RenewalJob, any Error>]
    private var results: [Result<Renewal.TestResult, CommandFailure>?]
    private var next: Int = 0
    /// The keys and names of the running orders. Orders with a common name would share a validation.
    private var busy: Set<String> = []
    /// The accounts with which an order has succeeded. The first order registers its account, so it runs alone.
    private var accounts: Set<[String]> = []
    private var interruption: CommandFailure?

    private init(_ jobs: [Result<RenewalJob, any Error>]) {
        self.jobs = jobs
        results = jobs.map { _ in nil }
    }

    /// The result of each job. Only those with `state.hasOwnLock` overlap.
    static func run(_ jobs: [Result<RenewalJob, any Error>]) throws -> [Result<Renewal.TestResult, CommandFailure>] {
        let tests = ConcurrentTests(jobs)
        try Progress.each(jobs, "testing renewals") { _ in
            if tests.next < jobs.count { tests.startNext() }
            if let interruption = tests.interruption { throw interruption }
        }
        return tests.results.compactMap(\.self)
    }

    private func startNext() {
        let index = next
        next += 1
        do {
            var job = try jobs[index].get()
            if job.state.hasOwnLock { job.acme?.whileWaiting = { [self] _ in if mayStartNext { startNext() } } }
            busy.formUnion(job.subjects)
            defer { busy.subtract(job.subjects) }
            results[index] = .success(try job.test())
            accounts.insert(job.testAccount)
        } catch {
            let failure = CommandFailure(error)
            results[index] = .failure(failure)
            if failure.endsRun { interruption = failure }
        }
    }

    private var mayStartNext: Bool {
        guard interruption == nil, next < jobs.count, let job = try? jobs[next].get() else { return false }
        return job.state.hasOwnLock && accounts.contains(job.testAccount) && busy.isDisjoint(with: job.subjects)
    }
}

extension RenewalJob {
    fileprivate var subjects: [String] { [key] + (siteNames ?? []) }

    fileprivate var testAccount: [String] {
        guard let options = acme?.options else { return [] }
        return [options.server, options.accountName, options.importedAccount ?? ""]
    }
}
