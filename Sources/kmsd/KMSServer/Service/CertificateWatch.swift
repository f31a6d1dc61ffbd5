package import FoundationEssentials
internal import KMSStore
internal import KMSSupport
package import Logging
internal import NIOSSL
internal import OpenSSLCrypto

/// Looks after the certificate that clients see, at the start, on SIGHUP, every day and after a clock change: takes the one that the settings name
/// now, has the data directory's own renewed, and tells of the end before it comes.
package final class CertificateWatch: Sendable {
    private struct State: Sendable {
        var settings: Settings
        var served: ServedCertificate
        /// What the log has been told: the end of which certificate, and how many days before.
        var told: (end: Date, days: Int)?
        var lastCheck: Date = .now
    }

    /// Days before the end at which the log has a line.
    private static var stages: [Int] { [60, 14, 0] }

    /// How soon a corrected clock is noticed.
    private static var clockInterval: Duration { .seconds(5) }

    let identity: TLSIdentity
    private let core: KMSCore
    private let logger: Logger
    private let state: Locked<State>

    /// - Throws: `StartError` when the certificate cannot be used.
    package init(_ settings: Settings, core: KMSCore, logger: Logger) async throws {
        let served = try await CertificateWatch.find(settings, core, logger)
        identity = try TLSIdentity(served.configuration)
        self.core = core
        self.logger = logger
        state = Locked(State(settings: settings, served: served))
        tellOfEnd()
    }

    var served: ServedCertificate { state.withLock { $0.served } }

    /// When the certificate that is served ends.
    package var end: Date { state.withLock { $0.served.end } }

    /// SHA-256 of the certificate that is served, as browsers show it.
    var fingerprint: String {
        let der = state.withLock { try? $0.served.chain.first?.toDERBytes() } ?? []
        let hash = (try? Digest.hash(der, .sha256, in: core.engine.context)) ?? []
        return "SHA256:" + hash.map { Hex.text([$0]).uppercased() }.joined(separator: ":")
    }

    /// Takes what the settings name now; nil: the same settings. If it cannot be used, everything stays as it is.
    package func reload(_ new: Settings?) async {
        let settings = new ?? state.withLock { $0.settings }
        do {
            try take(try await CertificateWatch.find(settings, core, logger), settings)
            logger.notice("reloaded the TLS certificate\(new == nil ? " with the earlier settings" : "")")
        } catch {
            logger.error("keeping the current TLS certificate", metadata: ["reason": "\(error)"])
        }
        tellOfEnd()
    }

    /// Looks again and again until the task is cancelled.
    package func run(every interval: Duration = .seconds(86_400)) async {
        while true {
            let stage: Duration = untilNextStage
            let pause: Duration = min(interval, stage, CertificateWatch.clockInterval)
            guard (try? await Task.sleep(for: pause)) != nil else { return }
            let elapsed: Duration = .seconds(Date.now.timeIntervalSince(state.withLock { $0.lastCheck }))
            let wasClockSetBack: Bool = elapsed < .zero
            guard elapsed >= interval || pause == stage || wasClockSetBack else { continue }
            let (settings, old) = state.withLock { state in
                state.lastCheck = .now
                return (state.settings, state.served)
            }
            do {
                let new = try await CertificateWatch.find(settings, core, logger)
                // Whoever renews the files may have forgotten the signal.
                if new.chain != old.chain { try take(new, settings) }
            } catch {
                logger.error("keeping the current TLS certificate", metadata: ["reason": "\(error)"])
            }
            tellOfEnd()
        }
    }

    private static func find(
        _ settings: Settings, _ core: KMSCore, _ logger: Logger
    ) async throws -> ServedCertificate {
        await AuthorityRenewal(core: core, logger: logger).run()
        if let given = GivenCertificate(settings) { return try given.served() }
        return try await OwnCertificate(core: core, names: settings.tlsNames, logger: logger).served()
    }

    private func take(_ served: ServedCertificate, _ settings: Settings) throws {
        try identity.replace(by: served.configuration)
        state.withLock { state in
            state.settings = settings
            state.served = served
            state.lastCheck = .now
        }
    }

    // MARK: The end

    private static func seconds(_ days: Int) -> TimeInterval { Double(days) * 86_400 }

    private var untilNextStage: Duration {
        let left = end.timeIntervalSinceNow
        let next = CertificateWatch.stages.map { left - CertificateWatch.seconds($0) }.filter { $0 > 0 }.min()
        // A second later, so that it is reached by any clock.
        return .seconds(next.map { min($0, 1e9) + 1 } ?? 1e9)
    }

    /// One line for each stage that a certificate reaches.
    private func tellOfEnd() {
        let served = state.withLock { $0.served }
        core.metrics.certificateEnd.set(Int(served.end.timeIntervalSince1970))
        core.metrics.certificateStart.set(served.chain.first?.notValidBefore ?? 0)
        let left = served.end.timeIntervalSinceNow
        guard let stage = CertificateWatch.stages.last(where: { left <= CertificateWatch.seconds($0) }) else { return }
        let isNew = state.withLock { state in
            defer { state.told = (served.end, stage) }
            return state.told.map { $0 != (served.end, stage) } ?? true
        }
        guard isNew else { return }
        let metadata: Logger.Metadata = ["until": "\(served.end)", "remedy": "\(served.remedy)"]
        if left <= 0 {
            logger.error("the TLS certificate has expired, and clients will reject it", metadata: metadata)
        } else {
            let days = Int((left / 86_400).rounded(.up))
            logger.log(
                level: stage == 60 ? .notice : .warning,
                "the TLS certificate expires in \(days == 1 ? "1 day" : "\(days) days")", metadata: metadata)
        }
    }
}
