// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import Glibc
internal import KMSChains
internal import KMSModel
internal import KMSStore
internal import KMSSupport
internal import OpenSSLCrypto

/// The earliest expiry of the stored certificates, cached so that scrapes stay cheap with many certificates.
final class CertificateExpiry: Sendable {
    /// A result is reused for this multiple of the CPU time that it took, so a small store is always current.
    private static var reuseFactor: UInt64 { 1_000 }
    private static var maxAgeNanoseconds: UInt64 { 300_000_000_000 }

    /// The earliest expiry in Unix time, and whether a certificate has passed `Expiry.alert`.
    typealias Status = (earliest: Int64, isExpiring: Bool)

    private let cache = Locked<(expiry: Status?, validUntil: UInt64)>((nil, 0))

    /// Returns nil if no certificate is in use.
    ///
    /// - Parameter servedStarts: see `FleetSummary`.
    func status(in db: Database, _ context: LibraryContext, servedStarts: [String: Int64]) throws -> Status? {
        let cached = cache.withLock { $0 }
        guard Deadline.now >= cached.validUntil else { return cached.expiry }
        let start = Self.threadTime
        let now = Timestamp.now.seconds
        let horizon = now + Expiry.alert.seconds
        func isExpiring(_ kid: String, _ der: [UInt8], _ end: Int64) -> Bool {
            let begin = servedStarts[kid] ?? (try? Certificate(der: der, in: context).validity(in: context).lowerBound)
            return Expiry.alert.isPassed(from: begin, to: end, at: now)
        }
        let expiry: Status? = try KeyStore.earliestCertificateExpiry(in: db).map {
            ($0, try $0 < horizon && KeyStore.hasCertificate(expiringBefore: horizon, in: db, where: isExpiring))
        }
        let validUntil = Deadline.now + min((Self.threadTime &- start) &* Self.reuseFactor, Self.maxAgeNanoseconds)
        cache.withLock { $0 = (expiry, validUntil) }
        return expiry
    }

    private static var threadTime: UInt64 {
        var time = timespec()
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    }
}
