// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import KMSSupport

// Key Vault renews a certificate by adding a version, by default with the same key pair. The old version then expires.
extension AzureKeyVault {
    /// The valid version that continues an enabled one. It has the same public key and a later end.
    static func renewal(of key: KeyDescription, among others: [KeyDescription]) -> KeyDescription? {
        guard key.isEnabled, key.operations.contains(.sign), let end = key.endSeconds else { return nil }
        return others.filter {
            $0.publicKey == key.publicKey && $0.isUsable && $0.operations.contains(.sign) && $0.endSeconds ?? .max > end
        }.max { $0.endSeconds ?? .max < $1.endSeconds ?? .max }
    }

    static func renewed(_ key: KeyDescription, by renewal: KeyDescription?) -> KeyDescription {
        guard let renewal else { return key }
        var key = key
        key.renewedUntil = renewal.endSeconds ?? .max
        key.deriveStateFromDates()
        return key
    }

    /// It sends requests only near or after the key's end.
    func renewal(of key: KeyDescription, _ deadline: Deadline) throws(BackendError) -> KeyDescription? {
        guard key.isEnabled, KeyDescription.expiryNotice(key.endSeconds) != nil else { return nil }
        let name = try id(of: key.id).name
        let later = try BackendError.ignoring(.forbidden) { () throws(BackendError) in
            try listVersions(of: name, deadline)
        }?
        .filter { $0.isEnabled && $0.end > max(key.endSeconds ?? 0, Timestamp.now.seconds) }.sorted { $0.end > $1.end }
        for version in later?.prefix(maxVersions).map(\.id.text) ?? [name] {
            let other = try BackendError.ignoring(.notFound, .forbidden) { () throws(BackendError) in
                try description(of: self.key(version, deadline))
            }
            if let other, let found = Self.renewal(of: key, among: [other]) { return found }
        }
        return nil
    }

    /// Signs with a version, or after its expiry with its renewal. It reads the old version again every five seconds, so
    /// disabling that one still stops the signatures.
    func followingRenewal(of key: KeyID, _ deadline: Deadline, _ sign: (KeyID) throws(BackendError) -> [UInt8])
        throws(BackendError) -> [UInt8]
    {
        let known = renewals.withLock { renewals in
            guard let known = renewals[key] else { return KeyID?.none }
            guard known.until.isOver else { return known.version }
            // One caller looks again, and the others go on.
            renewals[key]?.until = Deadline(milliseconds: 5_000)
            return nil
        }
        if let known { return try sign(known) }
        do {
            let signature = try sign(key)
            renewals.withLock { $0[key] = nil }
            return signature
        } catch {
            guard error.concernsOneKey else { throw error }
            var version = key
            if error.cause == .keyState {
                let own = try description(of: self.key(key.text, deadline))
                if own.state != .preActive { version = try renewal(of: own, deadline)?.id ?? key }
            }
            renewals.withLock { [version] in $0[key] = (version, Deadline(milliseconds: 5_000)) }
            guard version != key else { throw error }
            return try sign(version)
        }
    }
}
