// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL
internal import KMSSupport

/// The certificates that were parsed last. OpenSSL 3.0 takes about half a millisecond for each, and checking one chain
/// reads its certificates a dozen times.
final class ParsedCertificates {
    private let entries: Locked<[[UInt8]: OpaquePointer]> = Locked([:])

    private static var capacity: Int { 64 }

    /// The caller frees the X509.
    func certificate(for der: [UInt8]) -> OpaquePointer? {
        entries.withLock { entries in entries[der].flatMap { X509_up_ref($0) == 1 ? $0 : nil } }
    }

    func add(_ certificate: OpaquePointer, for der: [UInt8]) {
        entries.withLock { entries in
            guard entries[der] == nil, X509_up_ref(certificate) == 1 else { return }
            if entries.count == Self.capacity {
                for old in entries.values { X509_free(old) }
                entries = [:]
            }
            entries[der] = certificate
        }
    }
}
