// swift-tools-version: 6.3
import Foundation
import PackageDescription

let strict: [SwiftSetting] = [
    .enableUpcomingFeature("ExistentialAny"),
    // Swift 6.3 caches incomplete and complete type metadata in the same variable. If two threads use a generic type for
    // the first time concurrently, one can get a wrong layout and crash. With this option, only complete metadata is
    // cached. A manifest cannot give it to dependencies, so `.ci/build` does.
    .unsafeFlags(["-Xfrontend", "-disable-concrete-type-metadata-mangled-name-accessors"]),
]

/// TOMLKit imports all of Foundation. Without this feature, one call of a String method could link Foundation and ICU.
let withoutFoundation: [SwiftSetting] = strict + [.enableUpcomingFeature("MemberImportVisibility")]

/// Tests run once: to optimise them takes longer than to run them, most of all in a release build.
let unoptimised: [SwiftSetting] = strict + [.unsafeFlags(["-Onone"])]

/// While SwiftPM resolves versions for another package, it runs this manifest without the other files.
let hardeningFile: String? = try? String(
    contentsOfFile: Context.packageDirectory + "/Sources/NginxModule/hardening.flags", encoding: .utf8)
let hardening: [String] = (hardeningFile ?? "").split(separator: "\n").filter { $0.hasPrefix("-") }.map(String.init)

/// `_FORTIFY_SOURCE` needs an optimized build. `.ci/build` gives the same options to the C code of dependencies.
let hardenedC: [CSetting] = [
    .unsafeFlags(["-Wall"] + hardening.filter { !$0.hasPrefix("-Wl,") }, .when(configuration: .release))
]

/// The linker's maps tell what each binary contains. The SBOM is made from them.
let linkMaps: [String] = Context.environment["KMS_PKCS11_LINK_MAPS"].map { ["-Xlinker", "-Map=\($0)"] } ?? []

/// Static where the system has the archive, so that servers need no further package. `.ci/build` finds out.
let qrCodeLibrary: String = Context.environment["KMS_PKCS11_QRCODEGEN"] ?? ":libqrcodegen.a"

/// `bfd`: the default linker does not understand the script.
let hardenedLink: [String] =
    ["-use-ld=bfd", "-Xlinker", "--script=\(Context.packageDirectory)/Include/relro.ld"] + linkMaps
    + hardening.filter { $0.hasPrefix("-Wl,") }.flatMap { ["-Xclang-linker", $0] }

/// The shell of the module carries every link flag, so that tests, server and command line tool link normally.
///
/// `-static-stdlib`: SwiftPM ignores `--static-swift-stdlib` for dynamic products (swift-package-manager#8198); drop the
/// flag when that is fixed. Linkers other than `bfd` leave some of Swift's metadata symbols global in spite of the
/// version script. `-Bsymbolic`: a host that exports C_* functions of its own must not intercept ours.
/// `nodelete`: the Swift runtime cannot be unloaded. `defs`: a missing archive fails the link instead of dlopen.
let moduleLinkerSettings: [LinkerSetting] = [
    .unsafeFlags(hardenedLink),
    .unsafeFlags([
        "-static-stdlib",
        "-Xlinker", "--version-script=\(Context.packageDirectory)/Include/exports.map",
        "-Xlinker", "-Bsymbolic",
        "-Xlinker", "--gc-sections",
        "-Xlinker", "-z", "-Xlinker", "defs",
        "-Xlinker", "-z", "-Xlinker", "nodelete",
    ]),
    .linkedLibrary("_FoundationCShims"),
    .linkedLibrary("_FoundationCollections"),
    .linkedLibrary("swiftSynchronization"),
]

/// kmsd and kmsctl run on machines without Swift, as the module does. The archives behind Foundation are not found
/// automatically in a static link. A debug build is never installed, so it can use a faster linker.
let programLinkerSettings: [LinkerSetting] = [
    .unsafeFlags(hardenedLink, .when(configuration: .release)),
    .unsafeFlags(["-static-stdlib"]),
    .linkedLibrary("CoreFoundation"),
    .linkedLibrary("_FoundationICU"),
    .linkedLibrary("_FoundationCShims"),
    .linkedLibrary("_FoundationCollections"),
    .linkedLibrary("swiftSynchronization"),
]

/// OpenSSL's provider and engine are C alone: no start files of Swift, and nothing of its static library is taken. What
/// the host gets is only what OpenSSL looks for. `nodelete`: NGINX frees an engine at once, and the provider stays.
let providerLinkerSettings: [LinkerSetting] = [
    .linkedLibrary("crypto"),
    .unsafeFlags(hardenedLink),
    .unsafeFlags([
        "-nostartfiles", "-static-stdlib",
        "-Xlinker", "--version-script=\(Context.packageDirectory)/Sources/OpenSSLProvider/exports.map",
        "-Xlinker", "-Bsymbolic",
        "-Xlinker", "--gc-sections",
        "-Xlinker", "-z", "-Xlinker", "defs",
        "-Xlinker", "-z", "-Xlinker", "nodelete",
    ]),
]

/// The C host programs of Tests/Integration, linked with Cryptoki itself instead of the .so, for the sanitizer that
/// KMS_PKCS11_SANITIZE names.
let sanitizer = Context.environment["KMS_PKCS11_SANITIZE"]
let hostSettings: [CSetting] = [.headerSearchPath("../../../../Include"), .define("STATIC_MODULE")]
let hostPrograms: [Target] = [
    .target(
        name: "HostSupport", dependencies: ["COpenSSL"], path: "Tests/Integration/support/c",
        sources: ["calls.c", "children.c", "host.c", "report.c", "return_values.c", "signature.c"],
        publicHeadersPath: ".", cSettings: hostSettings),
    .executableTarget(
        name: "cryptoki-threads", dependencies: ["Cryptoki", "HostSupport"], path: "Tests/Integration/module/threads",
        sources: ["errands.c", "threads.c", "worker.c"], cSettings: hostSettings),
    .executableTarget(
        name: "cryptoki-badinput", dependencies: ["Cryptoki", "HostSupport"], path: "Tests/Integration/module/badinput",
        sources: [
            "attributes.c", "badinput.c", "check.c", "ciphers.c", "find.c", "initialise.c", "interfaces.c", "objects.c",
            "sessions.c", "sign.c", "sign_init.c", "slots.c", "sweep.c",
        ], cSettings: hostSettings),
]

/// libFuzzer brings `main`.
let fuzzer = Target.executableTarget(
    name: "cryptoki-fuzz", dependencies: ["Cryptoki", "HostSupport"], path: "Tests/Integration/module/fuzz",
    sources: ["buffers.c", "call.c", "fuzz.c", "material.c", "mechanisms.c", "objects.c", "source.c", "templates.c"],
    cSettings: hostSettings + [.unsafeFlags(["-fsanitize=undefined", "-fno-sanitize-recover=undefined"])],
    linkerSettings: [.unsafeFlags(["-sanitize=address,fuzzer"])])

let clientPackages: [Package.Dependency] = [
    .package(url: "https://github.com/apple/swift-argument-parser", exact: "1.8.2"),
    .package(url: "https://github.com/LebJe/TOMLKit", exact: "0.6.0"),
]

let serverPackages: [Package.Dependency] = [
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
]

/// The packages that those of the server need, each with one of its products. A commit determines their versions too.
let indirectPackages: [(repository: String, version: Version, product: String)] = [
    ("apple/swift-algorithms", "1.2.1", "Algorithms"),
    ("apple/swift-asn1", "1.7.4", "SwiftASN1"),
    ("apple/swift-async-algorithms", "1.1.4", "AsyncAlgorithms"),
    ("apple/swift-atomics", "1.3.0", "Atomics"),
    ("apple/swift-certificates", "1.21.1", "X509"),
    ("apple/swift-collections", "1.6.0", "DequeModule"),
    ("apple/swift-crypto", "4.5.2", "Crypto"),
    ("apple/swift-distributed-tracing", "1.7.3", "Tracing"),
    ("apple/swift-http-structured-headers", "1.7.0", "RawStructuredFieldValues"),
    ("apple/swift-metrics", "2.13.0", "Metrics"),
    ("apple/swift-nio-http2", "1.46.0", "NIOHPACK"),
    ("apple/swift-nio-transport-services", "1.28.0", "NIOTransportServices"),
    ("apple/swift-numerics", "1.1.1", "RealModule"),
    ("apple/swift-service-context", "1.5.1", "ServiceContextModule"),
    ("apple/swift-system", "1.8.1", "SystemPackage"),
    ("swift-server/async-http-client", "1.37.0", "AsyncHTTPClient"),
]

let package = Package(
    name: "kms-pkcs11",
    products: [
        .library(name: "kms_pkcs11", type: .dynamic, targets: ["PKCS11Module"]),
        .library(name: "kms_openssl", type: .dynamic, targets: ["OpenSSLProvider"]),
        // No target depends on CVersion, so a new commit only relinks the programs.
        .executable(name: "kmsd", targets: ["kmsd", "CVersion"]),
        .executable(name: "kmsctl", targets: ["kmsctl", "CVersion"]),
    ],
    dependencies: clientPackages + serverPackages,
    // `make` refuses an import that does not follow from these dependencies. docs/architecture.md draws them.
    targets: [
        // C: system libraries and the places where Swift cannot say what must be said.
        .systemLibrary(name: "CPKCS11", path: "Include"),
        .systemLibrary(name: "CCurl", providers: [.apt(["libcurl4-openssl-dev"])]),
        .systemLibrary(name: "CLibSSL", pkgConfig: "openssl", providers: [.apt(["libssl-dev"])]),
        .systemLibrary(name: "COpenSSL", pkgConfig: "openssl", providers: [.apt(["libssl-dev"])]),
        .systemLibrary(name: "CQRCode", providers: [.apt(["libqrcodegen-dev"])]),
        .systemLibrary(name: "CStorage", providers: [.apt(["libsqlite3-dev", "zlib1g-dev"])]),
        .target(name: "CConsole", exclude: ["Files"]),
        .target(name: "CForkSupport"),
        .target(name: "CProcess"),
        .target(name: "CRuntimeReset"),
        .target(name: "CSystemSymbols"),
        .target(name: "CTaskScheduler", dependencies: ["CForkSupport"]),
        .target(name: "CTransport", dependencies: ["CCurl", "COpenSSL"]),
        .target(name: "CVersion", publicHeadersPath: "."),

        // What module, server and tool share.
        .target(
            name: "KMSSupport", dependencies: ["CForkSupport", "CSystemSymbols", "CTaskScheduler"],
            swiftSettings: strict),
        .target(name: "KMSModel", swiftSettings: strict),
        .target(name: "FortanixAPI", dependencies: ["KMSModel"], swiftSettings: strict),
        .target(name: "KMSConfiguration", dependencies: ["KMSSupport", "TOMLKit"], swiftSettings: strict),
        .target(name: "OpenSSLCrypto", dependencies: ["COpenSSL", "KMSModel", "KMSSupport"], swiftSettings: strict),
        .target(name: "KMSChains", dependencies: ["FortanixAPI", "OpenSSLCrypto"], swiftSettings: strict),
        .target(name: "KMSFleet", dependencies: ["KMSChains"], swiftSettings: strict),

        // The module, from the network up.
        .target(
            name: "KMSTransport",
            dependencies: ["CCurl", "CForkSupport", "COpenSSL", "CTaskScheduler", "CTransport", "KMSSupport"],
            swiftSettings: strict),
        .target(name: "KMSBackend", dependencies: ["KMSModel", "KMSTransport"], swiftSettings: strict),
        .target(
            name: "KMSClient",
            dependencies: [
                "FortanixAPI", "KMSBackend", "KMSConfiguration", "KMSModel", "KMSSupport", "KMSTransport",
                "OpenSSLCrypto",
            ],
            swiftSettings: withoutFoundation),
        .target(
            name: "Cryptoki",
            dependencies: [
                "CPKCS11", "KMSClient", "KMSModel", "KMSSupport", "KMSTransport", "OpenSSLCrypto",
            ],
            swiftSettings: strict),
        .target(
            name: "PKCS11Module", dependencies: ["Cryptoki", "CRuntimeReset"], swiftSettings: strict,
            linkerSettings: moduleLinkerSettings),

        // OpenSSL's provider and engine, which load the module.
        .target(name: "OpenSSLProvider", exclude: ["exports.map"], linkerSettings: providerLinkerSettings),

        // The embedded KMS and the command line tool.
        .target(
            name: "KMSStore",
            dependencies: [
                "CStorage", "FortanixAPI", "KMSModel", "KMSSupport", "OpenSSLCrypto",
                .product(name: "GRDB", package: "GRDB.swift"),
                .product(name: "GRDBSQLite", package: "GRDB.swift"),
                .product(name: "HTTPTypes", package: "swift-http-types"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOPosix", package: "swift-nio"),
            ],
            swiftSettings: strict),
        .target(name: "KMSMaintenance", dependencies: ["KMSStore"], swiftSettings: strict),
        .target(
            name: "KMSServer",
            dependencies: [
                "CConsole", "CQRCode", "KMSConfiguration", "KMSFleet", "KMSStore",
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
            swiftSettings: strict, linkerSettings: [.linkedLibrary(qrCodeLibrary)]),
        .executableTarget(
            name: "kmsd",
            dependencies: [
                "CProcess", "KMSMaintenance", "KMSServer",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
            ],
            swiftSettings: strict, linkerSettings: programLinkerSettings),
        .target(
            name: "CommandSupport",
            dependencies: [
                "CProcess", "KMSChains",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
            ],
            swiftSettings: strict),
        .target(
            name: "KMSAdmin", dependencies: ["CLibSSL", "CommandSupport", "KMSClient", "KMSFleet"],
            swiftSettings: withoutFoundation
        ),
        .target(name: "KMSAgents", dependencies: ["KMSAdmin"], swiftSettings: withoutFoundation),
        .target(name: "KMSNginx", dependencies: ["KMSAdmin"], swiftSettings: withoutFoundation),
        .target(name: "KMSSites", dependencies: ["KMSNginx"], swiftSettings: withoutFoundation),
        .target(name: "KMSDoctor", dependencies: ["KMSSites"], swiftSettings: withoutFoundation),
        .executableTarget(
            name: "kmsctl", dependencies: ["KMSAgents", "KMSDoctor"], swiftSettings: withoutFoundation,
            linkerSettings: programLinkerSettings),

        // Tests. Those with real programs are in Tests/Integration and run by `make test`.
        .testTarget(name: "TestSupport", dependencies: ["KMSAdmin"], swiftSettings: unoptimised),
        .testTarget(name: "CryptokiTests", dependencies: ["Cryptoki", "TestSupport"], swiftSettings: unoptimised),
        .testTarget(name: "KMSAdminTests", dependencies: ["KMSAdmin", "TestSupport"], swiftSettings: unoptimised),
        .testTarget(name: "KMSSitesTests", dependencies: ["KMSSites", "TestSupport"], swiftSettings: unoptimised),
        .testTarget(name: "KMSChainsTests", dependencies: ["KMSChains", "TestSupport"], swiftSettings: unoptimised),
        .testTarget(name: "KMSClientTests", dependencies: ["KMSClient", "TestSupport"], swiftSettings: unoptimised),
        // It loads the library at run time, so it does not depend on the module's targets.
        .testTarget(name: "LibraryTests", dependencies: ["CPKCS11"], swiftSettings: unoptimised),
        .testTarget(name: "KMSSupportTests", dependencies: ["KMSSupport"], swiftSettings: unoptimised),
        .testTarget(
            name: "KMSServerTests",
            dependencies: ["KMSMaintenance", "KMSServer", .product(name: "NIOEmbedded", package: "swift-nio")],
            swiftSettings: unoptimised),
        .testTarget(
            name: "OpenSSLCryptoTests", dependencies: ["OpenSSLCrypto", "TestSupport"], swiftSettings: unoptimised),
    ]
)

for target in package.targets where target.type == .regular && target.swiftSettings == nil {
    target.cSettings = hardenedC
}

// SwiftPM recompiles a target only when a direct dependency changes, but targets also import indirect ones.
var swiftTargetsBelow: [String: Set<String>] = [:]
for target in package.targets where target.swiftSettings != nil {
    var direct: Set<String> = []
    for case .byNameItem(let name, _) in target.dependencies where swiftTargetsBelow[name] != nil {
        direct.insert(name)
    }
    let all = direct.reduce(direct) { $0.union(swiftTargetsBelow[$1] ?? []) }
    swiftTargetsBelow[target.name] = all
    target.dependencies += all.subtracting(direct).sorted().map { .byName(name: $0) }
}

// SwiftPM warns of a package that no target uses. A dependency for another platform counts, and builds nothing.
for (repository, version, product) in indirectPackages {
    let name: String = String(repository.drop { $0 != "/" }.dropFirst())
    package.dependencies.append(.package(url: "https://github.com/\(repository).git", exact: version))
    package.targets.first { $0.name == "kmsd" }?.dependencies.append(
        .product(name: product, package: name, condition: .when(platforms: [.windows])))
}

// `make client` neither fetches nor builds anything of kmsd.
if Context.environment["KMS_PKCS11_CLIENT_ONLY"] != nil {
    let server: Set<String> = ["CConsole", "CQRCode", "CStorage", "KMSStore", "KMSMaintenance", "KMSServer", "kmsd"]
    package.targets.removeAll { $0.isTest || server.contains($0.name) }
    package.products.removeAll { server.contains($0.name) }
    package.dependencies = clientPackages
}

// An ordinary build has no use for them.
if sanitizer != nil && sanitizer != "unit" { package.targets += hostPrograms }

// Sanitizers of the unit tests: their runtime belongs to the program, and libraries are linked without undefined symbols.
if sanitizer == "unit" {
    package.targets.removeAll { ["PKCS11Module", "OpenSSLProvider", "LibraryTests"].contains($0.name) }
    package.products.removeAll { ["kms_pkcs11", "kms_openssl"].contains($0.name) }
}

// The fuzzer wants to know which branches of the module its inputs reach.
if sanitizer == "address" {
    package.targets.append(fuzzer)
    let module = [
        "KMSSupport", "KMSModel", "FortanixAPI", "KMSConfiguration", "OpenSSLCrypto", "KMSTransport", "KMSBackend",
        "KMSClient", "Cryptoki",
    ]
    for target in package.targets where module.contains(target.name) {
        target.swiftSettings = strict + [.unsafeFlags(["-sanitize=address,fuzzer"])]
    }
}

// `make bench-shortcuts`.
if Context.environment["KMS_PKCS11_BENCH"] != nil {
    package.targets.append(
        .executableTarget(
            name: "shortcuts", dependencies: ["KMSStore"], path: "Benchmarks/shortcuts",
            linkerSettings: programLinkerSettings))
}
