// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSSupport
import KMSTransport
import Testing

@Suite("A change whose connection has ended without a response")
struct FortanixResendTests {
    /// - Parameter isKept: whether the connection was one of an earlier request.
    private func delete(isKept: Bool, then status: Int) throws -> (BackendError.Kind?, requests: Int) {
        let transport = kms { (_, count) throws(TransportError) in
            guard count == 0 else { return answer(status) }
            var error = TransportError(.interrupted, "closed")
            error.isStaleConnection = isKept
            throw error
        }
        let backend = try signedIn(transport)
        do throws(BackendError) {
            try backend.delete(KeyID("k"), deadline: soon)
            return (nil, transport.trace.count)
        } catch {
            return (error.kind, transport.trace.count)
        }
    }

    @Test func isSentAgainIfTheServerWasClosingIt() throws {
        #expect(try delete(isKept: true, then: 204) == (nil, 2))
        #expect(try delete(isKept: false, then: 204) == (.unavailable, 1))
    }

    /// A name that seems taken would make the module create a second key.
    @Test(arguments: [404, 409])
    func staysInDoubtAfterARefusal(status: Int) throws {
        #expect(try delete(isKept: true, then: status) == (.unavailable, 2))
    }
}
