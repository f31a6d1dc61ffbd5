// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import OpenSSLCrypto

/// One run of `kmsctl cert renew`.
///
/// Storing the chain is the only step that servers see. Each earlier step is found and reused by the next run: a key
/// version without a certificate, or a certificate in lego's directory.
final class Renewal {
    private let command: CertificateRenew
    /// The stored chain, once it is known.
    private(set) var current: CertificateChain?

    /// How long a replaced key outlives its certificate, in seconds. NGINX does not start with a retired key.
    private static var grace: Int64 { 30 * 86_400 }

    init(_ command: CertificateRenew) { self.command = command }

    /// Returns whether a new certificate was stored.
    func run() throws -> Bool {
        try command.store.checkWritable()
        let lego = try Lego(directory: command.state, options: command.legoOptions)
        // lego inherits the lock, because it may outlive a kmsctl that is killed.
        return try DirectoryLock.holding(command.state, isInherited: true) {
            let order = try withKMS(prepare)
            if let (key, request) = order {
                let issued = try pending(for: key, lego) ?? obtain(request, for: key, lego)
                // The challenges can take longer than a session lasts.
                try withKMS { try command.store.write(issued.chain, name: command.key, key: key, $0) }
                current = issued.chain
                _ = try PrivateFile.remove(issued.path)
            }
            if command.newKey, command.store.chainFile == nil { try retireOldKeys() }
            return order != nil
        }
    }

    private func retireOldKeys() throws {
        do {
            try withKMS { try $0.retireVersions(ofKey: command.key, grace: Self.grace) }
        } catch var failure as CommandFailure {
            failure.message = "the stored certificate is current, but the old key was not retired: " + failure.message
            throw failure
        }
    }

    private func withKMS<Result>(_ body: (any KeyManager) throws -> Result) throws -> Result {
        try command.options.withKeyManager { kms in
            // The first response shows which node serves.
            let name = try kms.key(command.key).name
            guard !kms.isAtFallbackNode else {
                throw CommandFailure(
                    .unreachable, "the first KMS endpoint is unreachable, and a renewal on a standby would be lost",
                    remedy: "Try again later. If the nodes share their data, select one with --endpoint.")
            }
            guard name == command.key || command.store.chainFile != nil else {
                throw CommandFailure(.input, "\"\(command.key)\" is not the key's name", remedy: "Use \(name ?? "it").")
            }
            return try body(kms)
        }
    }

    /// Returns the key and its CSR, or nil if no renewal is due.
    private func prepare(_ kms: any KeyManager) throws -> (key: Sobject, request: String)? {
        let hasVersions = (kms as? OtherKMS)?.backend.capabilities.contains(.versionIDs) == true
        guard !command.newKey || command.store.chainFile == nil || hasVersions else {
            throw CommandFailure(
                .input, "--new-key with --chain-file needs Azure or Google", remedy: "Omit one of them.")
        }
        current = try command.store.read(command.key, kms)
        var key = try kms.signingKey(command.key)
        if command.store.chainFile == nil { try kms.checkRenewable(key: command.key, rotates: command.newKey) }
        if let current, current.isFor(key) {
            guard try command.force || isDue(current) else { return nil }
            if command.newKey {
                key = try kms.rotate(key: command.key)
                if !command.options.json { Output.note("rotated \"\(command.key)\"; the old key stays usable") }
            }
        }
        return (key, try kms.signingRequest(for: command.domains.names, key: key))
    }

    private func isDue(_ chain: CertificateChain) throws -> Bool {
        try !hasNames(chain) || chain.serverCertificate().untilRenewal == 0
    }

    private func hasNames(_ chain: CertificateChain) throws -> Bool {
        Set(try chain.leaf.alternativeNames(in: ToolContext.get())).isSuperset(of: command.domains.names)
    }

    /// A certificate that an earlier run obtained but did not store. Ordering it again would hit the CA's rate limit.
    private func pending(for key: Sobject, _ lego: Lego) throws -> Lego.Issued? {
        for issued in lego.certificates(for: key) {
            let isNew = issued.chain.der != current?.der && !command.force
            if isNew, (try? check(issued.chain)) != nil, try !isDue(issued.chain) { return issued }
            _ = try PrivateFile.remove(issued.path)
        }
        return nil
    }

    private func obtain(_ request: String, for key: Sobject, _ lego: Lego) throws -> Lego.Issued {
        try lego.run(request)
        do {
            guard let issued = lego.certificates(for: key).first else {
                throw CommandFailure(.data, "lego saved no certificate that matches the key")
            }
            try check(issued.chain)
            return issued
        } catch let failure as CommandFailure {
            throw CommandFailure(
                .issuance, "the new certificate was not stored: \(failure.message)",
                remedy: "Check the CA, lego's options and this machine's clock.")
        }
    }

    private func check(_ chain: CertificateChain) throws {
        try chain.serverCertificate().check(host: nil)
        guard try hasNames(chain) else { throw CommandFailure(.data, "it lacks a requested name") }
    }
}
