// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import Glibc
internal import KMSStore
internal import KMSSupport

/// The earliest expiry of the stored certificates, cached so that scrapes stay cheap with many certificates.
final class CertificateExpiry: Sendable {
    /// A result is reused for this multiple of the CPU time that it took, so a small store is always current.
    private static var reuseFactor: UInt64 { 1_000 }
    private static var maxAgeNanoseconds: UInt64 { 300_000_000_000 }

    private let cache = Locked<(expiry: Int64?, validUntil: UInt64)>((nil, 0))

    /// Unix time, or nil if no certificate is in use.
    func earliest(in db: Database) throws -> Int64? {
        let cached = cache.withLock { $0 }
        guard Deadline.now >= cached.validUntil else { return cached.expiry }
        let start = Self.threadTime
        let expiry = try KeyStore.earliestCertificateExpiry(in: db)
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
