// swift-tools-version: 6.3
import Foundation
import PackageDescription

let package = Package(
    name: "kms-pkcs11",
    products: [
        .library(name: "kms_pkcs11", type: .dynamic, targets: ["PKCS11Module"]),
        .library(name: "kms_openssl", type: .dynamic, targets: ["ProviderLibrary"]),
        .executable(name: "kmsd", targets: ["kmsd"]),
        .executable(name: "kmsctl", targets: ["kmsctl"]),
        // The module's code for linking into a program, as the sanitizers' hosts in Tests/Integration do.
        .library(name: "Cryptoki", targets: ["Cryptoki"]),
    ],
    dependencies: [
        .package(url: "https://github.com/apple/swift-argument-parser", exact: "1.8.2"),
        .package(url: "https://github.com/LebJe/TOMLKit", exact: "0.6.0"),
        .package(url: "https://github.com/apple/swift-configuration", exact: "1.4.0", traits: []),
        .package(url: "https://github.com/apple/swift-http-types", exact: "1.8.0", traits: []),
        .package(url: "https://github.com/apple/swift-log", exact: "1.16.2"),
        .package(url: "https://github.com/apple/swift-nio", exact: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-extras", exact: "1.35.2"),
        // It contains the BoringSSL behind kmsd's TLS.
        .package(url: "https://github.com/apple/swift-nio-ssl", exact: "2.37.6"),
        .package(url: "https://github.com/groue/GRDB.swift", exact: "7.10.0"),
        .package(url: "https://github.com/hummingbird-project/hummingbird", exact: "2.28.1"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", exact: "2.13.0"),
    ] + IndirectPackages.dependencies,
    // docs/develop/architecture.md draws the targets.
    targets: [
        // C: system libraries, and what Swift cannot express.
        .systemLibrary(name: "CPKCS11", path: "Include"),
        .headers("CCurl", apt: ["libcurl4-openssl-dev"]),
        .headers("CLibSSL", apt: ["libssl-dev"], pkgConfig: "openssl"),
        .headers("COpenSSL", apt: ["libssl-dev"], pkgConfig: "openssl"),
        .headers("CNettle", apt: ["nettle-dev"]),
        .headers("CQRCode", apt: ["libqrcodegen-dev"]),
        .headers("CStorage", apt: ["libsqlite3-dev", "zlib1g-dev"]),
        .support("CForkSupport"),
        .support("CProcess"),
        .support("CRuntimeReset"),
        .support("CSystemSymbols"),
        .support("CTaskScheduler", dependencies: ["CForkSupport"]),
        .support("CTransport", dependencies: ["CCurl", "COpenSSL"]),
        .support("CVersion"),

        // What the module, kmsd and kmsctl share.
        .source(
            "KMSSupport", in: .shared, dependencies: ["CForkSupport", "CSystemSymbols", "CTaskScheduler", "KMSModel"],
            swiftSettings: Compile.swift),
        .source("KMSModel", in: .shared, swiftSettings: Compile.swift),
        .source("FortanixAPI", in: .shared, dependencies: ["KMSModel"], swiftSettings: Compile.swift),
        .source(
            "KMSConfiguration", in: .shared, dependencies: ["KMSSupport", "TOMLKit"], swiftSettings: Compile.swift),
        .source(
            "OpenSSLCrypto", in: .shared, dependencies: ["COpenSSL", "KMSModel", "KMSSupport"],
            swiftSettings: Compile.swift),
        .source("KMSChains", in: .shared, dependencies: Layer.base, swiftSettings: Compile.swift),
        .source("KMSFleet", in: .shared, dependencies: Layer.base + ["KMSChains"], swiftSettings: Compile.swift),

        // kms_pkcs11.so, from the network up.
        .source(
            "KMSTransport", in: .client,
            dependencies: ["CCurl", "CForkSupport", "COpenSSL", "CTaskScheduler", "CTransport", "KMSSupport"],
            swiftSettings: Compile.swift),
        .source(
            "KMSBackend", in: .client, dependencies: ["KMSModel", "KMSSupport", "KMSTransport"],
            swiftSettings: Compile.swift),
        .source("KMSClient", in: .client, dependencies: Layer.backend, swiftSettings: Compile.withoutFoundation),
        .source("Cryptoki", in: .pkcs11, dependencies: Layer.client + ["CPKCS11"], swiftSettings: Compile.swift),
        .source(
            "PKCS11Module", in: .pkcs11, dependencies: ["Cryptoki", "CRuntimeReset"], swiftSettings: Compile.swift,
            linkerSettings: Link.module),

        // kms_openssl.so: OpenSSL's provider and engine, which load the module.
        .source("OpenSSLProvider", in: .provider, exclude: ["exports.map"], cSettings: Compile.c),
        .source("ProviderLibrary", in: .provider, dependencies: ["OpenSSLProvider"], linkerSettings: Link.provider),

        // kmsd.
        .source("CConsole", in: .kmsd, exclude: ["Files"], cSettings: Compile.c),
        .source(
            "KMSStore", in: .kmsd,
            dependencies: Layer.base + [
                "CNettle", "CStorage",
                .product(name: "GRDB", package: "GRDB.swift"),
                .product(name: "GRDBSQLite", package: "GRDB.swift"),
                .product(name: "HTTPTypes", package: "swift-http-types"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOPosix", package: "swift-nio"),
            ],
            swiftSettings: Compile.swift),
        .source("KMSMaintenance", in: .kmsd, dependencies: Layer.store, swiftSettings: Compile.swift),
        .source(
            "KMSServer", in: .kmsd,
            dependencies: Layer.store + [
                "CConsole", "CQRCode", "KMSChains", "KMSConfiguration", "KMSFleet", "KMSMaintenance",
                .product(name: "Configuration", package: "swift-configuration"),
                .product(name: "Hummingbird", package: "hummingbird"),
                .product(name: "HummingbirdCore", package: "hummingbird"),
                .product(name: "HummingbirdTLS", package: "hummingbird"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
                .product(name: "NIOTLS", package: "swift-nio"),
                .product(name: "NIOHTTPTypes", package: "swift-nio-extras"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
                .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
                .product(name: "UnixSignals", package: "swift-service-lifecycle"),
            ],
            // The library is static, so that servers need no further package.
            swiftSettings: Compile.swift, linkerSettings: [.linkedLibrary(":libqrcodegen.a")]),
        .program(
            "kmsd", in: .kmsd, dependencies: Layer.server + ["CProcess", "CVersion", Layer.argumentParser],
            // See CProcess/dispatch_monitor.c.
            swiftSettings: Compile.swift, linkerSettings: [.unsafeFlags(["-Xlinker", "--wrap=open"])]),

        // kmsctl.
        .source(
            "CommandSupport", in: .kmsctl, dependencies: Layer.base + ["CProcess", "KMSChains", Layer.argumentParser],
            swiftSettings: Compile.swift),
        .source(
            "KMSAdmin", in: .kmsctl, dependencies: Layer.commands + ["CLibSSL"],
            swiftSettings: Compile.withoutFoundation),
        .source("KMSAgents", in: .kmsctl, dependencies: Layer.admin, swiftSettings: Compile.withoutFoundation),
        .source("KMSHealth", in: .kmsctl, dependencies: Layer.admin, swiftSettings: Compile.withoutFoundation),
        .source(
            "KMSRenewal", in: .kmsctl, dependencies: Layer.admin + ["KMSHealth"],
            swiftSettings: Compile.withoutFoundation),
        .source("KMSServing", in: .kmsctl, dependencies: Layer.renewal, swiftSettings: Compile.withoutFoundation),
        .source("KMSNginx", in: .kmsctl, dependencies: Layer.serving, swiftSettings: Compile.withoutFoundation),
        .source("KMSServices", in: .kmsctl, dependencies: Layer.serving, swiftSettings: Compile.withoutFoundation),
        .source("KMSSites", in: .kmsctl, dependencies: Layer.servers, swiftSettings: Compile.withoutFoundation),
        .source("KMSDoctor", in: .kmsctl, dependencies: Layer.sites, swiftSettings: Compile.withoutFoundation),
        .program(
            "kmsctl", in: .kmsctl, dependencies: Layer.sites + ["CVersion", "KMSAgents", "KMSDoctor"],
            swiftSettings: Compile.withoutFoundation),

        // Unit tests. The tests with real programs are in Tests/Integration.
        .target(name: "TestTiers", path: "Tests/TestTiers", swiftSettings: Compile.tests),
        .target(
            name: "TestSupport", dependencies: Layer.admin, path: "Tests/TestSupport", swiftSettings: Compile.tests),
        .testTarget(
            name: "CryptokiTests", dependencies: Layer.testSupport + ["Cryptoki"], swiftSettings: Compile.tests),
        .testTarget(
            name: "KMSAdminTests", dependencies: Layer.testSupport + ["KMSAgents"], swiftSettings: Compile.tests),
        .testTarget(name: "KMSChainsTests", dependencies: Layer.testSupport, swiftSettings: Compile.tests),
        .testTarget(name: "KMSClientTests", dependencies: Layer.testSupport, swiftSettings: Compile.tests),
        .testTarget(
            name: "KMSServerTests",
            dependencies: Layer.server + ["TestTiers", .product(name: "NIOEmbedded", package: "swift-nio")],
            swiftSettings: Compile.tests),
        .testTarget(
            name: "KMSSitesTests", dependencies: Layer.sites + ["TestSupport", "TestTiers"],
            swiftSettings: Compile.tests),
        .testTarget(name: "KMSSupportTests", dependencies: ["KMSSupport"], swiftSettings: Compile.tests),
        // These tests load the module at run time.
        .testTarget(name: "LibraryTests", dependencies: ["CPKCS11"], swiftSettings: Compile.tests),
        .testTarget(name: "OpenSSLCryptoTests", dependencies: Layer.testSupport, swiftSettings: Compile.tests),

        // `make bench-shortcuts`.
        .executableTarget(
            name: "shortcuts", dependencies: Layer.store, path: "Benchmarks/shortcuts", linkerSettings: Link.program),
    ]
)

/// Each layer includes the layers below it, because SwiftPM recompiles a target only if a direct dependency changes.
enum Layer {
    static let base: [Target.Dependency] = ["FortanixAPI", "KMSModel", "KMSSupport", "OpenSSLCrypto"]
    static let backend: [Target.Dependency] = base + ["KMSBackend", "KMSConfiguration", "KMSTransport"]
    static let client: [Target.Dependency] = backend + ["KMSClient"]
    static let commands: [Target.Dependency] = client + ["CommandSupport", "KMSChains", "KMSFleet"]
    static let admin: [Target.Dependency] = commands + ["KMSAdmin"]
    static let renewal: [Target.Dependency] = admin + ["KMSHealth", "KMSRenewal"]
    static let serving: [Target.Dependency] = renewal + ["KMSServing"]
    static let servers: [Target.Dependency] = serving + ["KMSNginx", "KMSServices"]
    static let sites: [Target.Dependency] = servers + ["KMSSites"]
    static let testSupport: [Target.Dependency] = admin + ["TestSupport", "TestTiers"]
    static let store: [Target.Dependency] = base + ["KMSStore"]
    static let server: [Target.Dependency] =
        store + ["KMSChains", "KMSConfiguration", "KMSFleet", "KMSMaintenance", "KMSServer"] + IndirectPackages.uses
    static let argumentParser: Target.Dependency = .product(name: "ArgumentParser", package: "swift-argument-parser")
}

/// The packages that kmsd's packages need. They are listed so that a commit determines their versions too.
enum IndirectPackages {
    static let all: [(owner: String, name: String, version: Version, product: String)] = [
        ("apple", "swift-algorithms", "1.2.1", "Algorithms"),
        ("apple", "swift-asn1", "1.7.4", "SwiftASN1"),
        ("apple", "swift-async-algorithms", "1.1.4", "AsyncAlgorithms"),
        ("apple", "swift-atomics", "1.3.0", "Atomics"),
        ("apple", "swift-certificates", "1.21.1", "X509"),
        ("apple", "swift-collections", "1.6.0", "DequeModule"),
        ("apple", "swift-crypto", "4.5.2", "Crypto"),
        ("apple", "swift-distributed-tracing", "1.7.3", "Tracing"),
        ("apple", "swift-http-structured-headers", "1.7.0", "RawStructuredFieldValues"),
        ("apple", "swift-metrics", "2.13.0", "Metrics"),
        ("apple", "swift-nio-http2", "1.46.0", "NIOHPACK"),
        ("apple", "swift-nio-transport-services", "1.28.0", "NIOTransportServices"),
        ("apple", "swift-numerics", "1.1.1", "RealModule"),
        ("apple", "swift-service-context", "1.5.1", "ServiceContextModule"),
        ("apple", "swift-system", "1.8.1", "SystemPackage"),
        ("swift-server", "async-http-client", "1.37.0", "AsyncHTTPClient"),
    ]

    @MainActor static let dependencies: [Package.Dependency] = all.map {
        .package(url: "https://github.com/\($0.owner)/\($0.name).git", exact: $0.version)
    }

    /// SwiftPM warns of a package that no target uses. A use on another platform prevents that, and builds nothing.
    static let uses: [Target.Dependency] = all.map {
        .product(name: $0.product, package: $0.name, condition: .when(platforms: [.windows]))
    }
}

enum Hardening {
    /// The file is missing while SwiftPM resolves versions for another package.
    private static let file: String? = try? String(
        contentsOfFile: Context.packageDirectory + "/Sources/NginxModule/hardening.flags", encoding: .utf8)
    private static let lines: [String] = file?.components(separatedBy: "\n") ?? []

    static let compiler: [String] = lines.filter { $0.hasPrefix("-") && !$0.hasPrefix("-Wl,") }

    /// Only `bfd` understands the script.
    static let linker: [String] =
        ["-use-ld=bfd", "-Xlinker", "--script=\(Context.packageDirectory)/Include/relro.ld"]
        + lines.filter { $0.hasPrefix("-Wl,") }.flatMap { ["-Xclang-linker", $0] }
}

enum Compile {
    static let swift: [SwiftSetting] = [
        .enableUpcomingFeature("ExistentialAny"),
        // Swift 6.3 caches incomplete and complete type metadata in the same variable. If two threads use a generic type
        // for the first time concurrently, one can get a wrong layout and crash. With this option, only complete metadata
        // is cached. A manifest cannot give options to dependencies, so `.ci/swiftpm` does.
        .unsafeFlags(["-Xfrontend", "-disable-concrete-type-metadata-mangled-name-accessors"]),
    ]

    /// TOMLKit imports all of Foundation. Without this feature, one call of a String method could link Foundation and ICU.
    static let withoutFoundation: [SwiftSetting] = swift + [.enableUpcomingFeature("MemberImportVisibility")]

    /// Optimizing the tests would take longer than running them.
    static let tests: [SwiftSetting] = swift + [.unsafeFlags(["-Onone"])]

    /// `_FORTIFY_SOURCE` needs an optimized build.
    static let c: [CSetting] = [.unsafeFlags(["-Wall"] + Hardening.compiler, .when(configuration: .release))]
}

/// Every product runs on machines without Swift.
enum Link {
    static let module: [LinkerSetting] = library(exports: "Include/exports.map") + foundationEssentials

    /// The provider is C alone, so it takes nothing from Swift's start files and archives.
    static let provider: [LinkerSetting] =
        library(exports: "Sources/Provider/OpenSSLProvider/exports.map") + [
            .linkedLibrary("crypto"), .unsafeFlags(["-nostartfiles"]),
        ]

    /// A debug build is never installed, so it can use the faster default linker.
    static let program: [LinkerSetting] =
        [
            .unsafeFlags(["-static-stdlib"]), .unsafeFlags(Hardening.linker, .when(configuration: .release)), map,
            .linkedLibrary("CoreFoundation"), .linkedLibrary("_FoundationICU"),
        ] + foundationEssentials

    /// A static link does not find the archives behind Foundation by itself (swift-build#1764).
    private static let foundationEssentials: [LinkerSetting] = [
        .linkedLibrary("_FoundationCShims"), .linkedLibrary("_FoundationCollections"),
        .linkedLibrary("swiftSynchronization"),
    ]

    /// In a release build of `make`, the linker writes maps to this folder. They tell the SBOM what each binary contains.
    private static var map: LinkerSetting {
        guard let folder = Context.environment["KMS_PKCS11_LINK_MAPS"] else { return .unsafeFlags([]) }
        return .unsafeFlags(["-Xlinker", "-Map=\(folder)"])
    }

    private static func library(exports: String) -> [LinkerSetting] {
        let flags = [
            // SwiftPM ignores `--static-swift-stdlib` for dynamic products (swift-package-manager#8198).
            "-static-stdlib",
            // Linkers other than `bfd` leave some of Swift's metadata symbols global in spite of this script.
            "-Xlinker", "--version-script=\(Context.packageDirectory)/\(exports)",
            // A host that exports C_* functions of its own must not intercept ours.
            "-Xlinker", "-Bsymbolic",
            "-Xlinker", "--gc-sections",
            // A missing archive fails the link instead of dlopen.
            "-Xlinker", "-z", "-Xlinker", "defs",
            // Swift's runtime cannot be unloaded, and the provider must outlive the engine, which NGINX frees immediately.
            "-Xlinker", "-z", "-Xlinker", "nodelete",
        ]
        return [.unsafeFlags(Hardening.linker + flags), map]
    }
}

/// The folders of `Sources` that have Swift targets: the products, and the layers below them.
enum Folder: String {
    case pkcs11 = "PKCS11"
    case provider = "Provider"
    case kmsctl, kmsd
    case client = "Client"
    case shared = "Shared"

    func path(of target: String) -> String { "Sources/\(rawValue)/\(target)" }
}

extension Target {
    static func source(
        _ name: String, in folder: Folder, dependencies: [Dependency] = [], exclude: [String] = [],
        cSettings: [CSetting]? = nil, swiftSettings: [SwiftSetting]? = nil, linkerSettings: [LinkerSetting]? = nil
    ) -> Target {
        .target(
            name: name, dependencies: dependencies, path: folder.path(of: name), exclude: exclude, cSettings: cSettings,
            swiftSettings: swiftSettings, linkerSettings: linkerSettings)
    }

    static func program(
        _ name: String, in folder: Folder, dependencies: [Dependency], swiftSettings: [SwiftSetting],
        linkerSettings: [LinkerSetting] = []
    ) -> Target {
        .executableTarget(
            name: name, dependencies: dependencies, path: folder.path(of: name), swiftSettings: swiftSettings,
            linkerSettings: Link.program + linkerSettings)
    }

    static func headers(_ name: String, apt: [String], pkgConfig: String? = nil) -> Target {
        .systemLibrary(name: name, path: "Sources/System/\(name)", pkgConfig: pkgConfig, providers: [.apt(apt)])
    }

    static func support(_ name: String, dependencies: [Dependency] = []) -> Target {
        .target(name: name, dependencies: dependencies, path: "Sources/System/\(name)", cSettings: Compile.c)
    }
}
