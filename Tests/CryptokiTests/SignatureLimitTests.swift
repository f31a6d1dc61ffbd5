// SPDX-License-Identifier: Apache-2.0
import CPKCS11
import Cryptoki
import KMSClient
import KMSSupport
import Testing

@Suite("max_signatures_per_second")
struct SignatureLimitTests {
    @Test(arguments: [(0, 0), (10, 2), (20, 1)], [true, false])
    func signaturesWaitForTheirTurn(limit: (rate: Int, seconds: UInt64), isToken: Bool) throws {
        let rig = try Rig { $0.maxSignaturesPerSecond = limit.rate }
        let key = try rig.pair(token: isToken).privateKey
        let began = rig.clock.now
        try rig.clock.run {
            for _ in 0..<21 { _ = try rig.session.sign(TestMechanism(CKM_ECDSA_SHA256), key, [1]) }
        }
        #expect((rig.clock.now - began) / 1_000_000_000 == limit.seconds)
    }

    @Test func aSignatureThatWouldWaitTooLongIsNotSent() throws {
        let rig = try Rig {
            $0.maxSignaturesPerSecond = 1
            $0.deadlineMilliseconds = 1_000
        }
        try rig.clock.run {
            let key = try rig.pair(token: true).privateKey
            func sign() throws { _ = try rig.session.sign(TestMechanism(CKM_ECDSA_SHA256), key, [1]) }
            try sign()
            expect(CKR_DEVICE_ERROR, sign)
            rig.clock.advance(seconds: 1)
            try sign()
        }
        #expect(rig.backend.state.withLock { $0.signatures.count } == 2)
    }
}
