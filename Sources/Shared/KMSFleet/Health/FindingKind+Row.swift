// SPDX-License-Identifier: Apache-2.0

extension FindingKind {
    /// The columns of the table. All but the first three keep what released commands do.
    package struct Row: Sendable {
        package let question: Finding.Question
        /// The level in `kmsctl status`, which no other command exceeds.
        package let level: Finding.Level
        /// Nil unless clients fail now.
        package let harm: Harm?
        /// Nil if doctor leaves the finding to status.
        package let doctor: InDoctor?
        fileprivate let traits: [Trait]
        fileprivate let name: String?

        init(
            _ question: Finding.Question, _ level: Finding.Level, harm: Harm? = nil, doctor: InDoctor? = nil,
            _ traits: Trait..., name: String? = nil
        ) {
            self.question = question
            self.level = level
            self.harm = harm
            self.doctor = doctor
            self.traits = traits
            self.name = name
        }
    }

    /// How sure it is that clients fail.
    package enum Harm: Comparable, Sendable { case possible, probable, certain }

    package enum Trait: Sendable {
        /// Clients get no valid handshake from the KMS, now or after NGINX's next start. `nginx check` fails.
        case affectsClients
        /// The next renewal cannot succeed.
        case preventsRenewal
        /// Someone must act, but `nginx sync` and `nginx status` only warn.
        case passesSync
    }

    package enum InDoctor: Sendable {
        case warns(DoctorStep)
        case fails(DoctorStep)
        /// Doctor often runs between an edit and its reload, so it only warns of the operator's own pair of files.
        case failsIfDeployed(DoctorStep)
        /// Doctor only warns of a site that kmsctl does not manage.
        case failsIfManaged(DoctorStep)
    }

    package func has(_ trait: Trait) -> Bool { row.traits.contains(trait) }

    /// The name as a site's state, and in `problem_kinds`.
    package var name: String { row.name ?? rawValue }

    /// The level in `nginx sync`, `nginx status` and their metrics.
    package var severity: Finding.Level { has(.passesSync) ? .warning : row.level }

    /// The failure that this warning becomes once it has lasted.
    package var whenLasting: FindingKind? {
        switch self {
        case .nodeDown: .cannotFailOver
        case .runFailedRecently: .runFailed
        case .shortOutage: .renewalBlocked
        case .backupPending: .backupMissing
        case .masterKeyUntested: .masterKeyOverdue
        default: nil
        }
    }

    package func isWorse(than other: FindingKind) -> Bool { (severity, row.level) > (other.severity, other.row.level) }
}

/// The steps of `kmsctl doctor`.
package enum DoctorStep: String, Encodable, CaseIterable, Sendable {
    case configuration, dns, tcp, proxy, tls, clock, authentication, list, signature, nodes, counters, openssl, nginx
    case selinux, fallback, expiry, latency, token, paging, refusal, mechanism, handshake, scratch, site, renewal,
        backup

    /// Those on the way of every signature.
    package static var usual: [DoctorStep] {
        [.configuration, .dns, .tcp, .tls, .clock, .authentication, .list, .signature]
    }
}
