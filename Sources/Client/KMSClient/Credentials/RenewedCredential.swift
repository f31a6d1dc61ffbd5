internal import Glibc
package import KMSBackend
package import KMSSupport

/// The credential that a backend holds, and the file or variable that it came from.
///
/// Whoever can read that has the credential that is there now, so that writing the file replaces it. NGINX needs a reload
/// then, because only its master can read the file.
package final class RenewedCredential: Sendable {
    private struct Held: Sendable {
        let credential: Secret
        /// `file:…` or `env:…`; nil when the credential was given itself.
        let reference: Secret?
        /// Who could read that.
        let user: uid_t
        /// What the reference led to later, and the KMS did not accept.
        var refused: (credential: Secret, backoff: LoginBackoff)?
        /// The log has said that the file is unreadable while the KMS refuses the credential.
        var hasWarned = false
    }

    private let backend: any Backend
    let endpoints: [String]
    private let held = Locked<Held?>(nil)
    /// What a file or variable held when an outage prevented its verification. A forked worker cannot read it any more.
    private let unverified = Locked<(reference: Secret, credential: Secret)?>(nil)

    package init(_ backend: any Backend, at endpoints: [String] = []) {
        self.backend = backend
        self.endpoints = endpoints
    }

    /// The credential that a text is, or whose file or variable it names.
    package func resolve(_ text: Secret) throws(CredentialError) -> Secret {
        do throws(CredentialError) {
            return try CredentialSource.resolve(text, for: endpoints) { name in getenv(name).map { String(cString: $0) }
            }
        } catch {
            guard let kept = unverified.withLock({ $0 }), kept.reference.equals(text) else { throw error }
            return kept.credential
        }
    }

    /// Logs in.
    ///
    /// - Parameter reference: where the credential came from; nil: it was given itself.
    package func authenticate(
        _ credential: Secret, from reference: Secret?, deadline: Deadline
    ) throws(BackendError) {
        try verify(credential, from: reference, deadline)
        held.withLock { $0 = Held(credential: credential, reference: reference, user: geteuid()) }
    }

    /// Follows another file or variable from now on, if this is the credential that is held.
    package func rebind(_ credential: Secret, to reference: Secret?) -> Bool {
        held.withLock { held in
            guard let old = held, old.credential.equals(credential) else { return false }
            held = Held(credential: old.credential, reference: reference, user: geteuid())
            return true
        }
    }

    package func forget() {
        held.withLock { $0 = nil }
        unverified.withLock { $0 = nil }
    }

    package func equals(_ credential: Secret) -> Bool {
        held.withLock { $0?.credential }?.equals(credential) ?? false
    }

    /// Whether a call that failed so is worth another try: the KMS no longer takes the credential, and has accepted the one
    /// that the file or variable holds by now.
    package func isReplaced(after error: BackendError, _ deadline: Deadline) throws(BackendError) -> Bool {
        guard error.kind == .unauthenticated else { return false }
        return try replace(deadline, isRefused: true)
    }

    /// Takes the credential that the file or variable holds now, also while the old one still works.
    ///
    /// What cannot be read, and what the KMS does not accept, changes nothing.
    ///
    /// - Returns: whether the KMS has accepted another one.
    package func follow(_ deadline: Deadline) -> Bool {
        backend.reloadCredentialFiles()
        do throws(BackendError) {
            return try replace(deadline)
        } catch let error where error.isOutage {
            Log.warning(
                "cannot verify the new API key now; it will be used once the old one is rejected: \(error.message)")
            return false
        } catch {
            Log.error("cannot use the new API key; keeping the previous one: \(error.message)")
            return false
        }
    }

    /// Like `follow`, for a program that can reject its new configuration: an unusable credential is an error.
    package func reload(_ deadline: Deadline) throws(BackendError) {
        backend.reloadCredentialFiles()
        guard let old = held.withLock({ $0 }) else { return }
        // The backend has its own source, such as a file with a client secret. Only a login tests that.
        if old.credential.isEmpty { return try backend.authenticate(old.credential, deadline: deadline) }
        guard let reference = old.reference, !reference.text.hasPrefix("env:") else { return }
        let current: Secret
        do throws(CredentialError) {
            current = try resolve(reference)
        } catch {
            throw BackendError(.unauthenticated, error.description)
        }
        guard !current.equals(old.credential) else { return }
        try authenticate(current, from: reference, deadline: deadline)
        Log.info("the new API key in \(reference.text) was accepted and is now in use")
    }

    /// Identifies who logs in: by the principal, else by the whole credential or the backend's own source.
    func identifier(for kind: any BackendKind.Type) -> Secret {
        let credential = held.withLock { $0?.credential } ?? unverified.withLock { $0?.credential } ?? Secret("")
        if let principal = kind.principal(of: credential) { return Secret(principal) }
        return credential.isEmpty ? Secret(backend.loginReport?.credential ?? "") : credential
    }

    // MARK: -

    private func verify(_ credential: Secret, from reference: Secret?, _ deadline: Deadline) throws(BackendError) {
        do throws(BackendError) {
            try backend.authenticate(credential, deadline: deadline)
            unverified.withLock { $0 = nil }
        } catch {
            if error.isOutage, let reference { unverified.withLock { $0 = (reference, credential) } }
            throw error
        }
    }

    /// - Parameter isRefused: the KMS no longer accepts the credential that is held.
    private func replace(_ deadline: Deadline, isRefused: Bool = false) throws(BackendError) -> Bool {
        guard let old = held.withLock({ $0 }), let credential = replacement(of: old, isRefused: isRefused),
            !credential.equals(old.credential)
        else { return false }
        var backoff = old.refused.flatMap { $0.credential.equals(credential) ? $0.backoff : nil } ?? LoginBackoff()
        guard Deadline.now >= backoff.until else { return false }
        do throws(BackendError) {
            try verify(credential, from: old.reference, deadline)
        } catch {
            if [.unauthenticated, .forbidden, .invalid].contains(error.kind) {
                backoff.recordRefusal()
                held.withLock { [backoff] in
                    if $0?.credential === old.credential { $0?.refused = (credential, backoff) }
                }
            }
            throw error
        }
        let new = Held(credential: credential, reference: old.reference, user: geteuid())
        held.withLock { if $0?.credential === old.credential { $0 = new } }
        Log.info("the new API key in \(old.reference?.text ?? "") was accepted and is now in use")
        return true
    }

    /// What the file or variable holds; nil: there is none, or it cannot be read.
    private func replacement(of old: Held, isRefused: Bool) -> Secret? {
        guard let reference = old.reference else { return nil }
        do throws(CredentialError) {
            return try resolve(reference)
        } catch {
            if isRefused, error.isPermission, !old.hasWarned {
                held.withLock { if $0?.credential === old.credential { $0?.hasWarned = true } }
                Log.warning(
                    "the KMS rejects the credential; user ID \(geteuid()) cannot get a new one: \(error.description)"
                        + "; replace the file, and reload"
                )
                return nil
            }
            // Workers are other users than the master that read the file, and have other variables.
            let isExpected = old.user != geteuid() || reference.text.hasPrefix("env:")
            let line = "\(error.description); keeping the previous API key"
            if isExpected { Log.info(line) } else { Log.warning(line) }
            return nil
        }
    }
}
