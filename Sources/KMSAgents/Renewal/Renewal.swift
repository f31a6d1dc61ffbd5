// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import OpenSSLCrypto

/// One run of `kmsctl cert renew`.
///
/// Storing the chain is the only step that servers see. Each earlier step is found and reused by the next run: a key
/// version without a certificate, or a certificate in lego's directory.
package final class Renewal {
    private let keyName: String
    private let names: [AlternativeName]
    private let rotatesKey: Bool
    private let isForced: Bool
    private let store: ChainStore
    private let acme: any ACMEClient
    private let rules: CertificateRules
    private let connect: Connect
    package var onRotation: () -> Void = {}
    /// The stored chain, once it is known.
    package private(set) var current: CertificateChain?

    /// How long a replaced key outlives its certificate, in seconds. NGINX does not start with a retired key.
    private static var grace: Int64 { 30 * 86_400 }

    package init(
        key: String, names: [AlternativeName], rotatesKey: Bool, isForced: Bool, store: ChainStore,
        acme: any ACMEClient, rules: CertificateRules, connect: @escaping Connect
    ) {
        (keyName, self.names, self.rotatesKey, self.isForced) = (key, names, rotatesKey, isForced)
        (self.store, self.acme, self.rules, self.connect) = (store, acme, rules, connect)
    }

    /// Returns whether a new certificate was stored.
    package func run() throws -> Bool {
        try store.checkWritable()
        return try acme.whileLocked {
            let order = try withKMS(prepare)
            if let (key, request) = order {
                let issued = try pending(for: key) ?? obtain(request, for: key)
                // The challenges can take longer than a session lasts.
                try withKMS { try store.write(issued.chain, name: keyName, key: key, $0) }
                current = issued.chain
                _ = try PrivateFile.remove(issued.path)
            }
            if rotatesKey, store.chainFile == nil { try retireOldKeys() }
            return order != nil
        }
    }

    private func retireOldKeys() throws {
        do {
            try withKMS { try $0.retireVersions(ofKey: keyName, grace: Self.grace) }
        } catch var failure as CommandFailure {
            failure.message = "the stored certificate is current, but the old key was not retired: " + failure.message
            throw failure
        }
    }

    private func withKMS<Result>(_ body: (any KeyManager) throws -> Result) throws -> Result {
        try connect().closing { kms in
            // The first response shows which node serves.
            let name = try kms.key(keyName).name
            guard !kms.isAtFallbackNode else {
                throw CommandFailure(
                    .unreachable, "the first KMS endpoint is unreachable, and a renewal on a standby would be lost",
                    remedy: "Try again later. If the nodes share their data, select one with --endpoint.")
            }
            guard name == keyName || store.chainFile != nil else {
                throw CommandFailure(.input, "\"\(keyName)\" is not the key's name", remedy: "Use \(name ?? "it").")
            }
            return try body(kms)
        }
    }

    /// Returns the key and its CSR, or nil if no renewal is due.
    private func prepare(_ kms: any KeyManager) throws -> (key: Sobject, request: String)? {
        guard !rotatesKey || store.chainFile == nil || kms.hasVersionIDs else {
            throw CommandFailure(
                .input, "--new-key with --chain-file needs Azure or Google", remedy: "Omit one of them.")
        }
        current = try store.read(keyName, kms)
        var key = try kms.signingKey(keyName)
        if store.chainFile == nil { try kms.checkRenewable(key: keyName, rotates: rotatesKey) }
        if let current, current.isFor(key) {
            guard try isForced || isDue(current) else { return nil }
            if rotatesKey {
                key = try kms.rotate(key: keyName)
                onRotation()
            }
        }
        return (key, try kms.signingRequest(for: names, key: key))
    }

    private func isDue(_ chain: CertificateChain) throws -> Bool {
        try !hasNames(chain) || ServerCertificate(chain.certificates, rules: rules).untilRenewal == 0
    }

    private func hasNames(_ chain: CertificateChain) throws -> Bool {
        Set(try chain.leaf.alternativeNames(in: rules.context)).isSuperset(of: names)
    }

    /// A certificate that an earlier run obtained but did not store. Ordering it again would hit the CA's rate limit.
    private func pending(for key: Sobject) throws -> ACMEClient.Issued? {
        for issued in acme.certificates(for: key) {
            let isNew = issued.chain.der != current?.der && !isForced
            if isNew, (try? check(issued.chain)) != nil, try !isDue(issued.chain) { return issued }
            _ = try PrivateFile.remove(issued.path)
        }
        return nil
    }

    private func obtain(_ request: String, for key: Sobject) throws -> ACMEClient.Issued {
        try acme.run(request)
        do {
            guard let issued = acme.certificates(for: key).first else {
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
        try ServerCertificate(chain.certificates, rules: rules).check(host: nil)
        guard try hasNames(chain) else { throw CommandFailure(.data, "it lacks a requested name") }
    }
}
