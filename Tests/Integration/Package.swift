// swift-tools-version: 6.3
// The C hosts that `make sanitizer-build` links with the module's code, so that a sanitizer sees both.
import PackageDescription

let settings: [CSetting] = [.unsafeFlags(["-I\(Context.packageDirectory)/../../Include"]), .define("STATIC_MODULE")]
let module: [Target.Dependency] = ["HostSupport", .product(name: "Cryptoki", package: "kms-pkcs11")]

let package = Package(
    name: "hosts",
    dependencies: [.package(name: "kms-pkcs11", path: "../..")],
    targets: [
        .target(name: "HostSupport", path: "support/c", publicHeadersPath: ".", cSettings: settings),
        .executableTarget(
            name: "cryptoki-threads", dependencies: module, path: "module/threads",
            sources: ["errands.c", "threads.c", "worker.c"], cSettings: settings),
        .executableTarget(
            name: "cryptoki-badinput", dependencies: module, path: "module/badinput",
            sources: [
                "attributes.c", "badinput.c", "check.c", "ciphers.c", "find.c", "initialise.c", "interfaces.c",
                "objects.c",
                "sessions.c", "sign.c", "sign_init.c", "slots.c", "sweep.c",
            ], cSettings: settings),
        // libFuzzer brings `main`.
        .executableTarget(
            name: "cryptoki-fuzz", dependencies: module, path: "module/fuzz",
            sources: [
                "buffers.c", "call.c", "fuzz.c", "material.c", "mechanisms.c", "objects.c", "source.c", "templates.c",
            ],
            cSettings: settings + [.unsafeFlags(["-fsanitize=undefined", "-fno-sanitize-recover=undefined"])],
            linkerSettings: [.unsafeFlags(["-sanitize=address,fuzzer"])]),
    ]
)
