import CommandSupport
import KMSAdmin
import KMSBackend
import KMSClient
import KMSFleet
import KMSModel
import KMSNginx
import KMSSupport
import KMSTransport
import OpenSSLCrypto

/// Walks the way of a signature step by step, with the module's own configuration, transport and backend.
package struct Diagnosis {
    package struct Step: Encodable {
        package enum Name: String, Encodable {
            case configuration, dns, tcp, proxy, tls, clock, authentication, list, signature, nodes, counters, openssl
            case nginx, selinux, fallback, expiry, latency, token, paging, refusal, mechanism, handshake, scratch, site
            case renewal, backup
        }

        /// A warning is a step that passes and will not for long, or not for everybody.
        package enum State: String, Encodable { case ok, warning, failed, skipped }

        package var step: Name
        package var state: State
        var slot: String?
        /// The endpoint, if the slot has several.
        package var node: String?
        /// What was looked at: endpoint, host, key.
        var subject: String?
        package var detail: String
        package var remedy: String?
        var milliseconds: Int?
    }

    package private(set) var steps: [Step] = []
    package private(set) var failure: CommandFailure.Code?
    /// The endpoint that the following steps test, if the slot has several.
    package var node: String?
    /// What `--full` has received, for its report.
    var exchanges: [RedactedResponse] = []
    var targets: [Target] = []
    /// Nil if there is none, or if the tested settings may be another program's.
    var nginx: LocalNginx?
    var nginxKeys: [NginxKey] = []
    var nginxNeedsKMS: Bool { nginxKeys.contains(where: \.kind.needsKMS) }
    /// The variables that doctor has taken from NGINX's unit.
    var unitVariables: [String] = []
    var references: [ReferenceFile] = []
    /// The remedy for a rejected credential of the first slot, on an adopted server.
    var credentialRemedy: String?
    /// The keys that can sign, by the slot's label.
    var signingKeys: [String: [KeyDescription]] = [:]
    /// The failed logins that must not be repeated, by the slot's label.
    var refusedLogins: [String: CommandFailure] = [:]
    /// The label of the slot in which `--scratch` creates its keys.
    var scratchSlot: String?
    /// Whether that slot has no signing key, so that the scratch key takes its place.
    var needsScratchKey: Bool = false
    /// Called with every step as it ends.
    private let report: (Step) -> Void
    private let showsProgress: Bool

    package init(showsProgress: Bool, report: @escaping (Step) -> Void) {
        self.showsProgress = showsProgress
        self.report = report
    }

    /// How it ended.
    package var summary: String {
        if let failedStep { return "Fix the first failed step, \(failedStep.rawValue), and run doctor again." }
        return switch steps.count(where: { $0.state == .warning }) {
        case 0: "All steps pass."
        case 1: "No step fails, but one has a warning."
        case let count: "No step fails, but \(count) have a warning."
        }
    }

    package var failedStep: Step.Name? { steps.first { $0.state == .failed }?.step }

    /// Runs a step and notes how it ended; nil when it failed.
    mutating func run<Result>(
        _ name: Step.Name, slot: String? = nil, subject: String? = nil,
        _ body: () throws(CommandFailure) -> (Result, String)
    ) -> Result? {
        let start = Deadline.now
        var step = Step(step: name, state: .ok, slot: slot, subject: subject, detail: "")
        var result: Result?
        do {
            let (value, detail) = try Progress.during("step \(name.rawValue)", isShown: showsProgress, body)
            result = value
            step.detail = detail
        } catch {
            step.state = error.cause == .notApplicable ? .skipped : .failed
            if step.state == .failed { failure = failure ?? error.code }
            step.detail = error.message
            step.remedy = error.remedy
        }
        step.milliseconds = Int(clamping: (Deadline.now - start) / 1_000_000)
        note(step)
        return result
    }

    /// A step that took no time.
    mutating func pass(_ name: Step.Name, slot: String? = nil, subject: String?, _ detail: String) {
        note(Step(step: name, state: .ok, slot: slot, subject: subject, detail: detail, milliseconds: 0))
    }

    mutating func fail(_ name: Step.Name, slot: String? = nil, subject: String?, _ failure: CommandFailure) {
        let _: Void? = run(name, slot: slot, subject: subject) { () throws(CommandFailure) in throw failure }
    }

    /// A step that passes, with something to say.
    mutating func warn(_ name: Step.Name, slot: String?, subject: String?, _ detail: String, remedy: String) {
        note(Step(step: name, state: .warning, slot: slot, subject: subject, detail: detail, remedy: remedy))
    }

    mutating func reportProblem(
        _ name: Step.Name, slot: String? = nil, subject: String?, _ problem: CommandFailure, isError: Bool
    ) {
        guard !isError else { return fail(name, slot: slot, subject: subject, problem) }
        warn(name, slot: slot, subject: subject, problem.message, remedy: problem.remedy ?? "")
    }

    mutating func skip(_ name: Step.Name, slot: String?, subject: String? = nil, _ reason: String) {
        note(Step(step: name, state: .skipped, slot: slot, subject: subject, detail: reason))
    }

    /// Records the steps that need a failed one. Only JSON shows them.
    mutating func omit(_ names: [Step.Name], slot: String?, subject: String? = nil) {
        steps += names.map {
            Step(step: $0, state: .skipped, slot: slot, node: node, subject: subject, detail: "not tried")
        }
    }

    private mutating func note(_ step: Step) {
        var step = step
        step.node = node
        steps.append(step)
        report(step)
    }
}

extension Configuration.Slot {
    /// The deadline of a request that begins now.
    var deadline: Deadline { Deadline(milliseconds: deadlineMilliseconds) }
}
