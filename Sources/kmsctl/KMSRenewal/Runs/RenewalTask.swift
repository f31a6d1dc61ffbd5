// SPDX-License-Identifier: Apache-2.0
import KMSChains
import KMSFleet

/// One site in a run of the renewer.
package struct RenewalTask {
    /// When the site gets a `Renewal`, which orders, asks the CA for advice, or says what blocks it.
    package enum Turn {
        case now
        /// As far as the run's share of requests for advice allows.
        case routine
        case never
    }

    /// It is unique within the run.
    let name: String
    let chain: CertificateChain?
    let turn: Turn
    let job: () throws -> RenewalJob
    /// What to order. It returns nil if the site has been removed since the plan.
    package var options: () throws -> Renewal.Options? = { Renewal.Options() }
    /// The last result, if its failure is also that of each later run.
    var result: RenewalResult?
    /// Nil unless the site gets a test order. See `RenewalResult.servers`.
    var testedServers: String?
    /// Takes the due step for its replaced keys, and reports what is left.
    var rotate: (inout [Finding]) throws -> Void = { _ in }

    package init(_ name: String, chain: CertificateChain?, turn: Turn, job: @escaping () throws -> RenewalJob) {
        self.name = name
        self.chain = chain
        self.turn = turn
        self.job = job
    }
}
