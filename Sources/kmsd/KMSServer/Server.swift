internal import GRDB
internal import Hummingbird
internal import HummingbirdCore
internal import HummingbirdTLS
package import KMSStore
internal import KMSSupport
package import Logging
internal import NIOCore
internal import NIOSSL
internal import ServiceLifecycle

/// `kmsd serve`: opens a data directory and answers until it is told to stop.
package struct Server: Sendable {
    package static var version: String { ProductVersion.text }

    package var directory: DataDirectory
    package var settings: Settings
    package var masterKey = MasterKeySource()
    package var logger: Logger
    package var manager = ServiceManager(environment: [:])
    /// Called on SIGHUP: the settings as they are then; nil: they cannot be read, which the log has been told.
    package var onReload: @Sendable () -> Settings?
    /// Reads the settings as the next start would.
    package var nextSettings: (@Sendable () throws -> Settings)?

    private let writeBackup: BackupWatch.Writer

    package init(
        directory: DataDirectory, settings: Settings, logger: Logger, writeBackup: @escaping BackupWatch.Writer
    ) {
        self.writeBackup = writeBackup
        self.directory = directory
        self.settings = settings
        self.logger = logger
        onReload = { settings }
    }

    /// Runs until SIGTERM or SIGINT.
    ///
    /// - Parameter onReady: called once with the addresses, when connections are accepted on all.
    package func run(onReady: @escaping @Sendable ([ListenAddress]) -> Void) async throws {
        try directory.checkModes(canBeNew: true)
        let lock = try directory.lock()
        defer { lock.release() }
        DiskRoom.giveWhenFull(directory, logger: logger)
        let limits = FileLimit.fitting(settings.limits, logger: logger)
        if !settings.isStandby { await BackupWatch.backUpBeforeUpgrade(directory, writeBackup, logger: logger) }
        let core = try await KMSCore.open(
            directory, masterKey: masterKey, flushAudit: settings.flushAudit, limits: limits,
            as: settings.isStandby ? .standby : .primary, logger: logger)
        let edits = EditWatch(core: core, logger: logger)
        core.isStandby.withLock { $0 = settings.isStandby }
        await core.lookAtDisk()
        await AuthorityFile(directory: directory, core: core, logger: logger).lookAfter(isNeeded: settings.tls == nil)
        Request.limitBodies(to: limits.bodyBytes)
        let housekeeping = Housekeeping(core: core, retention: settings.retention, logger: logger)
        await housekeeping.recordLimits()
        // Later changes then need no space on the disk.
        try? BackupStatus.update(in: directory) { _ in }
        let certificate = try await CertificateWatch(settings, core: core, logger: logger)
        if let nextSettings {
            core.startRehearsal.withLock {
                $0 = { try await NextStart(nextSettings, serving: certificate.served, core) }
            }
        }
        // The closure refers to the core.
        defer { core.startRehearsal.withLock { $0 = { .passes } } }
        let deletions = DeletionWatch(core: core, logger: logger)
        await deletions.start()
        let forwarder = try settings.auditDestination.map { try AuditForwarder(to: $0, core: core, logger: logger) }
        core.forwarder.withLock { $0 = forwarder }
        let bound = Locked<[Place: ListenAddress]>([:])
        let begin: @Sendable (Place, ListenAddress) -> Void = { place, address in
            let all = bound.withLock { bound in
                bound[place] = address
                return bound.count == places.count ? bound : nil
            }
            guard let all, core.status.phase == .starting else { return }
            let addresses = settings.listen.indices.compactMap { all[.api($0)] }
            tellOfConsole(all[.console(0)] ?? addresses.first, certificate)
            housekeeping.logLimits()
            started(addresses, core)
            onReady(addresses)
        }
        let endpoint = APIEndpoint(
            addresses: { bound.withLock { all in settings.listen.indices.compactMap { all[.api($0)] } } },
            hasOwnCertificate: settings.tls == nil)
        let service = RunningService(
            listeners: listeners(core, limits, certificate.identity, endpoint, begin), core: core,
            stopSeconds: limits.stopSeconds, manager: manager, logger: logger)
        do {
            async let _ = certificate.run()
            async let _ = core.summarizeFailedLoginsRegularly(logger: logger)
            async let _ = core.indexLog()
            async let _ = housekeeping.run()
            // The primary may have cancelled a deletion since the backup.
            async let _ = settings.isStandby ? () : deletions.run()
            async let _ = settings.isStandby ? () : ExportWatch(core: core, logger: logger).run()
            async let _ = FleetWatch(core: core).run()
            async let _ = edits.run()
            async let _ = forwarder?.watch()
            // A standby has nothing that the primary's backups lack.
            async let _ = settings.isStandby ? () : core.backups.run(in: directory, writeBackup)
            async let _ = core.backups.watchRevocations(of: core)
            try await service.run {
                let new = onReload()
                await certificate.reload(new)
                if let new { await housekeeping.reload(new.retention) }
                guard let new, case let names = settings.needingRestart(for: new), !names.isEmpty else { return }
                logger.warning("restart kmsd to apply the new values of \(names.joined(separator: ", "))")
            }
        }
        await deletions.stop()
        await FleetWatch(core: core).stop()
        await core.summarizeFailedLogins(logger: logger)
        await forwarder?.stop()
        if await !core.settleAll() {
            logger.warning("copy kmsd.sqlite only together with kmsd.sqlite-wal, which has its latest changes")
        }
        try core.close()
    }

    private func started(_ addresses: [ListenAddress], _ core: KMSCore) {
        core.status.become(.serving)
        let places = addresses.map { "https://\($0)" }.joined(separator: " ")
        logger.notice(
            "started", metadata: ["version": "\(Server.version)", "data": "\(directory.path)", "listen": "\(places)"])
        manager.ready("Serving on \(places)")
    }

    /// Whoever opens the console for the first time can compare the certificate.
    private func tellOfConsole(_ address: ListenAddress?, _ certificate: CertificateWatch) {
        guard settings.console.isEnabled, let address else { return }
        logger.notice(
            "console", metadata: ["listen": "https://\(address)/console/", "certificate": "\(certificate.fingerprint)"])
    }

    // MARK: Listening

    /// A listener, by what it is for and its number among those.
    private enum Place: Hashable, Sendable {
        case api(Int)
        case console(Int)
        case metrics
    }

    private var places: [Place] {
        settings.listen.indices.map { .api($0) } + consoleAddresses.indices.map { .console($0) }
            + (settings.metrics.listen == nil ? [] : [.metrics])
    }

    /// Of its own. Without one the API's listeners serve the console.
    private var consoleAddresses: [ListenAddress] { settings.console.isEnabled ? settings.console.listen : [] }

    /// Those of the API and the console, and before them that of the metrics, which goes on while the others stop.
    private func listeners(
        _ core: KMSCore, _ limits: Limits, _ identity: TLSIdentity, _ endpoint: APIEndpoint,
        _ begin: @escaping @Sendable (Place, ListenAddress) -> Void
    ) -> [[Listener]] {
        func secure(
            _ place: Place, _ address: ListenAddress, _ setting: String, _ server: HTTPServerBuilder,
            _ gate: RequestGate
        ) -> Listener {
            Listener(
                address: address, setting: setting, server: server, gate: gate,
                onRunning: { channel in
                    let gate = ConnectionGate(connections: core.connections, logger: logger)
                    try? await channel.pipeline.addHandler(gate, position: .first).get()
                    begin(place, address.on(port: channel.localAddress?.port ?? address.port))
                }, logger: logger)
        }
        func gate(_ router: Router<KMSContext>) -> RequestGate {
            RequestGate(
                router, core: core, limit: limits.requests, bodyBytes: max(limits.allBodiesBytes, limits.bodyBytes))
        }
        let isPublic = settings.metrics.isPublic
        let shared = settings.console.isEnabled && consoleAddresses.isEmpty ? settings.console : nil
        let routes = Routes.all(for: core, publicMetrics: isPublic, console: shared)
        let server = httpsServer(core, limits, identity, quickRoutes(routes.quick, core, limits))
        let api = gate(routes.router)
        var listeners = settings.listen.enumerated().map { secure(.api($0), $1, "--listen", server, api) }
        if !consoleAddresses.isEmpty {
            let server = httpsServer(core, limits, identity, quickRoutes([], core, limits), askingClients: false)
            let console = gate(
                Routes.all(for: core, publicMetrics: isPublic, console: settings.console, api: endpoint).router)
            listeners += consoleAddresses.enumerated().map {
                secure(.console($0), $1, "console.listen", server, console)
            }
        }
        guard let address = settings.metrics.listen else { return [listeners] }
        let metrics = Listener(
            address: address, setting: "--metrics-listen",
            server: HTTPServerBuilder { http($0, core, limits, quickRoutes([], core, limits)) },
            // Whoever watches the server must see it also when it is busy.
            gate: RequestGate(Routes.operation(of: core), core: core, limit: .max, bodyBytes: 0),
            onRunning: { channel in
                try? await channel.pipeline.addHandler(
                    ConnectionGate(connections: nil, logger: logger), position: .first
                ).get()
                let bound = address.on(port: channel.localAddress?.port ?? address.port)
                logger.notice("metrics", metadata: ["listen": "http://\(bound)/metrics"])
                begin(.metrics, bound)
            }, logger: logger)
        return [[metrics], listeners]
    }

    private func httpsServer(
        _ core: KMSCore, _ limits: Limits, _ identity: TLSIdentity, _ quick: QuickRoutes, askingClients: Bool = true
    ) -> HTTPServerBuilder {
        HTTPServerBuilder { responder in
            TLSListener(
                base: http(responder, core, limits, quick), identity: identity, asksClients: askingClients,
                handshakeLimit: .seconds(Int64(limits.handshakeSeconds)), metrics: core.metrics)
        }
    }

    /// Requests that are logged one by one all go the long way, which does that.
    private func quickRoutes(_ routes: [QuickRoutes.Route], _ core: KMSCore, _ limits: Limits) -> QuickRoutes {
        QuickRoutes(logger.logLevel > .debug ? routes : [], core: core, limit: limits.requests)
    }

    private func http(
        _ responder: @escaping HTTPChannelHandler.Responder, _ core: KMSCore, _ limits: Limits, _ quick: QuickRoutes
    ) -> EarlyHandlers<HTTP1Channel> {
        var configuration = HTTP1Channel.Configuration(
            additionalChannelHandlers: [
                AnswerTimer(limit: .seconds(Int64(limits.answerSeconds))), BodyLimit(), MalformedRequest(),
            ])
        configuration.httpDecoder = .init(
            maxHeaderFieldSize: limits.headerFieldBytes, maxHeaderListSize: limits.headerBytes,
            maxHeaderFieldCount: limits.headerCount)
        return EarlyHandlers(base: HTTP1Channel(responder: responder, configuration: configuration)) {
            quick.handlers(limits)
        }
    }
}
