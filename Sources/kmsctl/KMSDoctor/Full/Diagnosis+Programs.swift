// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSBackend
import KMSClient
import KMSFleet
import KMSModel
import KMSTransport
import OpenSSLCrypto

extension Diagnosis {
    /// The module reads variables, and no options. A configured credential must not reach another endpoint that way.
    private static func pointModule(at target: Target, _ options: ConnectionOptions) throws {
        let slots = try Configuration.load(reading: .nothing, environment: Environment.value).slots
        guard options.apiKeyFile != nil, target.slot.hasFortanixAPI, slots.count == 1,
            slots[0].endpoints.allSatisfy(target.slot.endpoints.contains)
        else {
            throw CommandFailure(
                .input, "the module does not read --endpoint and --ca-file",
                remedy: "Put them into its configuration, or test from a machine on which no KMS is configured.")
        }
        setenv("FORTANIX_API_ENDPOINT", target.endpoint.text, 1)
        if let file = target.caFile { setenv("KMS_PKCS11_CA_CERTS_FILE", file, 1) }
    }

    /// Uses a key as a program does: by its reference, through the installed provider and module.
    mutating func programs(_ key: KeyDescription, _ target: Target, _ options: ConnectionOptions) {
        let slot = target.slot
        let type = key.curve?.rawValue ?? ParameterSet.of(key.type, bits: key.bits)?.name ?? "RSA-\(key.bits ?? 0)"
        var loaded: ProviderKey?
        attempt(.mechanism, type, in: slot) {
            if options.endpoint != nil || options.caFile != nil { try Self.pointModule(at: target, options) }
            if let obstacle = try PublicKey(subjectPublicKeyInfo: key.publicKey ?? [], in: ToolContext.get()).obstacle {
                throw CommandFailure(.refused, "\(key.name): \(obstacle)", cause: .notApplicable)
            }
            if let file = options.apiKeyFile {
                setenv("CLOUDHSM_PIN", "file:" + Target.absolute(file), 1)
            } else if slot.credential == nil, let pin = OpenSSLLoader.configuredPIN {
                setenv("CLOUDHSM_PIN", pin.text, 1)
            }
            loaded = try ProviderKey(
                reference: KeyView(Sobject(key), token: slot.label, group: nil).reference() ?? "",
                publicKey: key.publicKey ?? [])
            return "\(key.name): the installed provider and module load its key reference"
        }
        guard let loaded else { return }
        let algorithms = key.everyAlgorithm
        for algorithm in algorithms {
            let name = algorithm.name + (algorithm.hash.map { " with \($0.rawValue)" } ?? "")
            attempt(.mechanism, "\(type) \(name)", in: slot) {
                try loaded.sign(algorithm, doing: "\(key.name), \(name)")
                return "\(key.name): \(name)"
            }
        }
        for isTLS13 in [false, true] {
            let name = isTLS13 ? "TLS 1.3" : "TLS 1.2"
            guard [nil, .nistP256, .nistP384, .nistP521, .ed25519].contains(key.curve),
                isTLS13 ? key.binding?.scheme != .pkcs1 : key.type != .mldsa
            else {
                skip(
                    .handshake, slot: slot.label, subject: "\(type) \(name)",
                    "\(key.name): \(name) is not tested with such a key")
                continue
            }
            attempt(.handshake, "\(type) \(name)", in: slot) {
                try loaded.handshake(isTLS13: isTLS13, binding: key.binding, doing: "\(key.name), \(name)")
                return "\(key.name): \(name)"
            }
        }
    }
}

extension KeyDescription {
    fileprivate var everyAlgorithm: [SigningAlgorithm] {
        let hashes: [HashAlgorithm] = binding?.hash.map { [$0] } ?? [.sha256, .sha384, .sha512]
        return algorithms.flatMap { algorithm -> [SigningAlgorithm] in
            switch algorithm {
            case .rsaPKCS1: hashes.map(SigningAlgorithm.rsaPKCS1)
            case .rsaPSS: hashes.map { .rsaPSS($0, mgf: $0) }
            case .ecdsa: hashes.map(SigningAlgorithm.ecdsa)
            case .eddsa, .mldsa: [algorithm]
            }
        }
    }
}
