package import Hummingbird
internal import KMSStore

/// The whole API.
package enum Routes {
    package static func router(for core: KMSCore) -> Router<KMSContext> { all(for: core).router }

    /// The router, and the short way past it.
    ///
    /// - Parameters:
    ///   - publicMetrics: /metrics is there for everybody.
    ///   - console: nil: without the browser console.
    ///   - api: for a console with an address of its own.
    static func all(
        for core: KMSCore, publicMetrics: Bool = false, console: ConsoleSettings? = ConsoleSettings(),
        api: APIEndpoint? = nil
    ) -> (router: Router<KMSContext>, quick: [QuickRoutes.Route]) {
        let inner = InnerRequests()
        let table = table(for: core, inner, publicMetrics: publicMetrics, console: console, api: api)
        if console != nil { ConsoleFiles(in: core.engine.context).addRoutes(to: table) }
        let router = table.build()
        inner.use(router)
        return (router, table.quick)
    }

    /// What the router is made of, for the comparison with the API's description.
    package static func table(for core: KMSCore) -> RouteTable {
        table(for: core, InnerRequests(), publicMetrics: false, console: ConsoleSettings(), api: nil)
    }

    private static func table(
        for core: KMSCore, _ inner: InnerRequests, publicMetrics: Bool, console: ConsoleSettings?, api: APIEndpoint?
    ) -> RouteTable {
        let routes = RouteTable(core: core)
        SystemController(core: core).addRoutes(to: routes)
        HealthController(core: core).addRoutes(to: routes)
        MetricsController(core: core, isPublic: publicMetrics).addRoutes(to: routes)
        SessionController(core: core).addRoutes(to: routes)
        AccountController(core: core).addRoutes(to: routes)
        OwnUserController(core: core).addRoutes(to: routes)
        TOTPController(core: core).addRoutes(to: routes)
        UserController(core: core).addRoutes(to: routes)
        GroupController(core: core).addRoutes(to: routes)
        AppController(core: core).addRoutes(to: routes)
        AppCredentialController(core: core).addRoutes(to: routes)
        ServiceCredentialController(core: core).addRoutes(to: routes)
        KeyController(core: core).addRoutes(to: routes)
        SignatureController(core: core).addRoutes(to: routes)
        CipherController(core: core).addRoutes(to: routes)
        MACController(core: core).addRoutes(to: routes)
        BatchController(core: core).addRoutes(to: routes)
        LifeCycleController(core: core).addRoutes(to: routes)
        DeletionController(core: core).addRoutes(to: routes)
        ChainController(core: core).addRoutes(to: routes)
        CSRController(core: core).addRoutes(to: routes)
        WrappingController(core: core).addRoutes(to: routes)
        DerivationController(core: core).addRoutes(to: routes)
        KeyCheckController(core: core).addRoutes(to: routes)
        AttestationController(core: core).addRoutes(to: routes)
        ReplacementController(core: core).addRoutes(to: routes)
        DiscoveryController().addRoutes(to: routes)
        LogController(core: core).addRoutes(to: routes)
        StatisticsController(core: core).addRoutes(to: routes)
        FleetController(core: core).addRoutes(to: routes)
        PluginController(core: core).addRoutes(to: routes)
        GenericBatchController(inner: inner).addRoutes(to: routes)
        ApprovalController(core: core, inner: inner).addRoutes(to: routes)
        if let console { ConsoleController(core: core, settings: console, api: api).addRoutes(to: routes) }
        return routes
    }

    /// What the loopback listener of `metrics.listen` answers. What is asked there does not count as requests.
    static func operation(of core: KMSCore) -> Router<KMSContext> {
        let routes = RouteTable(core: core, metrics: RequestMetrics())
        HealthController(core: core).addRoutes(to: routes)
        MetricsController(core: core, isPublic: true).addRoutes(to: routes)
        return routes.build()
    }
}
