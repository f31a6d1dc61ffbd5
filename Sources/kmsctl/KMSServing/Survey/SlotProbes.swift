// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSHealth
import KMSTransport
import OpenSSLCrypto

extension MachineFacts {
    /// Without a listing, each key of a site that kmsctl does not manage costs a request.
    private static var maxKeyLookups: Int { 16 }

    /// Collects the end dates and the second KMSs of one slot.
    ///
    /// - Parameter isThorough: whether to make handshakes, signatures and further lookups too.
    /// - Parameter obstacles: what would keep a server from logging in with these settings.
    package mutating func probe(
        _ slot: SlotView, serving sites: [SiteStatus], isThorough: Bool, obstacles: (Configuration.Slot) -> [Finding]
    ) {
        guard let (target, _) = slot.access else { return }
        servers += obstacles(target.slot)
        // With the PIN in openssl.cnf, only the server has the credential.
        guard case .app = target.credential else {
            for endpoint in target.slot.endpoints where isThorough { probeTLS(at: endpoint, of: target.slot) }
            if target.slot.endpoints.count == 1, slot.fallback == nil { secondKMSs.append([]) }
            return
        }
        var connected: [Configuration.Slot] = []
        do {
            addLogin(target.slot.withOwnRemedy(try slot.kms().loginReport), at: target.endpoint.text)
            connected.append(target.slot)
            try addKeyDates(of: sites, in: slot, isThorough: isThorough)
        } catch {
            let failure = CommandFailure(error)
            // A managed site has this failure as its state.
            if !sites.contains(where: { $0.state == .kmsUnavailable }) {
                failedLogins.append((target.endpoint.text, failure))
            }
            if failure.code == .unauthenticated, target.slot.remedies.locksOutAcrossNodes { return }
        }
        let seconds = SecondKMSCheck(slot, serving: sites, makesSignatures: isThorough).run()
        secondKMSs.append(seconds)
        for fallback in slot.fallbacks {
            // The check above has the cause of a failed login.
            guard let kms = try? fallback.kms() else { continue }
            addLogin(kms.slot.withOwnRemedy(kms.loginReport), at: fallback.endpoint)
            servers += obstacles(kms.slot)
            connected.append(kms.slot)
        }
        let down = unreachable
        for settings in connected where isThorough {
            for endpoint in settings.endpoints where !down.contains(endpoint) { probeTLS(at: endpoint, of: settings) }
        }
    }

    private mutating func addKeyDates(of sites: [SiteStatus], in slot: SlotView, isThorough: Bool) throws {
        var lookups = 0
        for status in sites {
            guard let chain = status.observation.installed else { continue }
            var name = status.site.key
            var end = status.observation.keyExpiry
            if !status.site.isManaged, isThorough {
                if try !slot.isListed() {
                    guard name != nil, lookups < Self.maxKeyLookups else { continue }
                    lookups += 1
                }
                guard let key = try slot.version(of: name ?? "", for: chain) else { continue }
                name = key.name
                end = try slot.kms().expiry(of: key)
            }
            if let name, let end { endDates.append(EndDate(of: .key(name: name), end: end, neededUntil: chain.expiry)) }
        }
    }

    /// Only the direct issuer matters. Clients find their way past an expired cross-certificate.
    mutating func addIssuerDates(of sites: [SiteStatus], in context: LibraryContext) {
        var known: [[UInt8]: ClosedRange<Int64>] = [:]
        for status in sites {
            guard let chain = status.observation.installed, let issuer = chain.issuers.first else { continue }
            // The chain's validation reports a date that cannot be read.
            guard let validity = try? known[issuer.der] ?? issuer.validity(in: context) else { continue }
            known[issuer.der] = validity
            guard validity.upperBound < chain.expiry else { continue }
            endDates.append(
                EndDate(
                    of: .intermediate(site: status.site.title), start: validity.lowerBound, end: validity.upperBound,
                    neededUntil: chain.expiry))
        }
    }
}
