// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSBackend
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto

// `doctor --full`: what only a real account can prove. These steps change nothing.
extension Diagnosis {
    /// Without `names`, it tests one key of each type. It follows `examine`.
    package mutating func examineFully(_ options: ConnectionOptions, keys names: [String]) {
        for target in targets where !(needsScratchKey && target.slot.label == scratchSlot) {
            var types: Set<String> = []
            let keys = (signingKeys[target.slot.label] ?? []).reversed().filter {
                names.isEmpty
                    ? types.insert("\($0.type) \($0.bits ?? 0) \($0.curve?.rawValue ?? "") \($0.binding?.name ?? "")")
                        .inserted : names.contains(where: $0.isCalled)
            }
            examineFully(keys, of: target, options)
        }
    }

    /// Tests a slot without signing keys with the scratch key, as the module sees it.
    mutating func examineFully(scratchKey id: KeyID, _ options: ConnectionOptions) {
        guard needsScratchKey, let target = targets.first(where: { $0.slot.label == scratchSlot }) else { return }
        let slot: Configuration.Slot = target.slot
        var keys: [KeyDescription] = []
        attempt(.signature, id.text, in: slot) {
            let backend: any Backend = try Connection(slot).backend
            defer { backend.signOut(deadline: Deadline(milliseconds: 1_000)) }
            try backend.authenticate(target.credential.appSecret(), deadline: slot.deadline)
            let key: KeyDescription
            do throws(BackendError) {
                key = try backend.describe(id, deadline: slot.deadline)
            } catch {
                throw CommandFailure(error, slot, remedy: \.unseenKey)
            }
            try Self.signOnce(key, backend, slot)
            keys = [key]
            return "\(key.name): verified with its public key"
        }
        examineFully(keys, of: target, options)
    }

    private mutating func examineFully(_ keys: [KeyDescription], of target: Target, _ options: ConnectionOptions) {
        guard !keys.isEmpty, let connection = try? Connection(target.slot) else {
            return skip(.mechanism, slot: target.slot.label, "not tried: the slot has shown no key that signs")
        }
        requests(keys, target, RecordingTransport(connection.transport))
        for key in keys { programs(key, target, options) }
    }

    /// Runs a step whose body returns its result as text.
    @discardableResult
    mutating func attempt(
        _ name: Step.Name, _ subject: String? = nil, in slot: Configuration.Slot, _ body: () throws -> String
    ) -> Bool {
        let done: Void? = run(name, slot: slot.label, subject: subject) { () throws(CommandFailure) in
            do {
                return ((), try body())
            } catch let error as BackendError {
                throw CommandFailure(error, slot, remedy: name == .token ? \.wrongCredential : \.signing)
            } catch let error as CryptoError {
                throw Self.surprise(error.description)
            } catch {
                throw CommandFailure(error)
            }
        }
        return done != nil
    }

    static func surprise(_ message: String) -> CommandFailure {
        CommandFailure(
            .refused, message,
            remedy: "Check for a proxy that changes responses. Otherwise, send the project the file of --report.")
    }

    private mutating func requests(_ keys: [KeyDescription], _ target: Target, _ transport: RecordingTransport) {
        let (slot, backend) = (target.slot, BackendTable.make(target.slot, transport: transport))
        defer { backend.signOut(deadline: Deadline(milliseconds: 1_000)) }
        @discardableResult
        func step(_ name: Step.Name, _ subject: String? = nil, _ body: () throws -> String) -> Bool {
            defer { exchanges += transport.take(backend: slot.backend, step: subject ?? name.rawValue) }
            return attempt(name, subject, in: slot, body)
        }
        let isLoggedIn = step(.token) {
            for _ in 0..<2 {
                try backend.authenticate(target.credential.appSecret(), deadline: slot.deadline)
                try Self.signOnce(keys[0], backend, slot)
            }
            return "a second login also signs"
        }
        guard isLoggedIn else { return }
        for key in keys { step(.latency) { try Self.latency(key, backend, slot) } }
        step(.paging) { try Self.pages(backend, slot) }
        step(.refusal, "missing key") {
            let name = "kms-doctor-" + Hex.text(try Random.bytes(8, in: ToolContext.get()))
            do throws(BackendError) {
                if try backend.keys(named: name, deadline: slot.deadline).isEmpty {
                    return "a missing key is reported as missing"
                }
            } catch {
                if error.kind == .notFound || error.kind == .forbidden {
                    return "a missing key is reported as missing or denied"
                }
                throw Self.surprise("a missing key is not recognized: \(error.message)")
            }
            throw Self.surprise("the KMS returns a key for a random name")
        }
        step(.refusal, "bad credential") {
            let stranger = BackendTable.make(slot, transport: transport)
            do {
                try stranger.authenticate(Secret(slot.invalidCredential), deadline: slot.deadline)
                try Self.signOnce(keys[0], stranger, slot)
            } catch let error as BackendError {
                if [.unauthenticated, .forbidden, .invalid].contains(error.kind) {
                    return "a bad credential is refused"
                }
                throw Self.surprise("a bad credential is not recognized: \(error.message)")
            }
            guard !slot.hasLocalAgent else {
                throw CommandFailure(.refused, "the local agent adds its own credential", cause: .notApplicable)
            }
            throw Self.surprise("the KMS signs with a bad credential")
        }
    }

    private static func signOnce(_ key: KeyDescription, _ backend: any Backend, _ slot: Configuration.Slot) throws {
        let context = try ToolContext.get()
        for algorithm in key.algorithms.suffix(1) {
            try PublicKey(subjectPublicKeyInfo: key.publicKey ?? [], in: context).signature(
                of: Random.bytes(32, in: context), algorithm
            ) {
                try backend.sign(SignatureRequest($0, .standard($1), key: key.id), deadline: slot.deadline)
            }
        }
    }

    private static func latency(_ key: KeyDescription, _ backend: any Backend, _ slot: Configuration.Slot) throws
        -> String
    {
        _ = try backend.describe(key.id, deadline: slot.deadline)
        let times = try (0..<5).map { _ in
            let start = Deadline.now
            try signOnce(key, backend, slot)
            return (Deadline.now - start) / 1_000_000
        }.sorted()
        let dates = [key.startSeconds, key.lastSeconds].map { $0.map { Timestamp(seconds: $0).rfc3339 } ?? "none" }
        return
            "\(key.name): \(times[2]) ms for a signature, at most \(times[4]) ms; start date: \(dates[0]); expiry: \(dates[1])"
    }

    private static func pages(_ backend: any Backend, _ slot: Configuration.Slot) throws -> String {
        guard let listing = backend.keyNames,
            let usual = try BackendError.ignoring(
                .forbidden,
                body: { () throws(BackendError) in try listing.listNames(page: nil, size: nil, deadline: slot.deadline)
                })
        else { throw CommandFailure(.refused, "this credential cannot list keys", cause: .notApplicable) }
        var (names, page, count): (Set<String>, PageToken?, Int) = ([], nil, 0)
        repeat {
            let next = try listing.listNames(page: page, size: 1, deadline: slot.deadline)
            guard names.isDisjoint(with: next.keys.keys) else {
                throw surprise("two pages of the list have the same key")
            }
            names.formUnion(next.keys.keys)
            (page, count) = (next.next, count + 1)
        } while page != nil && count < 10
        guard page != nil || names.isSuperset(of: usual.keys.keys) else {
            throw surprise("a list with small pages lacks keys")
        }
        return "pages of size 1 continue each other (\(count) read)"
    }
}
