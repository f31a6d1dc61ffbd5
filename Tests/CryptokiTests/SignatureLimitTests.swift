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

    @Test func pausedSignaturesKeepToTheRate() async throws {
        let rig = try Rig {
            $0.maxSignaturesPerSecond = 1
            $0.deadlineMilliseconds = 40
            $0.keepReadySeconds = 0
            $0.batchesSignatures = false
        }
        let key = try rig.pair(token: true).privateKey
        let (results, sink) = AsyncStream.makeStream(of: CK_RV.self)
        let began = ContinuousClock.now
        try #require(
            BackgroundTask.begin {
                for _ in 1...8 {
                    sink.yield(result { _ = try rig.session.sign(TestMechanism(CKM_ECDSA_SHA256), key, [1]) })
                }
            })
        let signed = await results.prefix(8).reduce(0) { $1 == CKR_OK ? $0 + 1 : $0 }
        #expect((1...2 + Int(began.duration(to: .now).components.seconds)).contains(signed))
    }

    @Test(arguments: [1, 2])
    func pausedSignaturesKeepToTheConcurrencyLimit(limit: Int) async throws {
        let rig = try Rig {
            $0.maximumConcurrentRequests = limit
            $0.failoverMilliseconds = 600_000
            $0.keepReadySeconds = 0
            $0.batchesSignatures = false
        }
        let key = try rig.pair(token: true).privateKey
        let requests = Locked((current: 0, most: 0))
        rig.backend.meanwhile { call in
            guard call == .sign else { return }
            requests.withLock { $0 = ($0.current + 1, max($0.most, $0.current + 1)) }
            // The other tasks run during the pause.
            Gate.pause(milliseconds: 1)
            requests.withLock { $0.current -= 1 }
        }
        let (results, sink) = AsyncStream.makeStream(of: CK_RV.self)
        let hasBegun = BackgroundTask.begin {
            for session in (1...4).map({ rig.session($0) }) {
                let task = BackgroundTask.spawn {
                    sink.yield(result { _ = try session.sign(TestMechanism(CKM_ECDSA_SHA256), key, [1]) })
                }
                if task == nil { sink.yield(CKR_HOST_MEMORY) }
            }
        }
        try #require(hasBegun)
        for await rv in results.prefix(4) { #expect(rv == CKR_OK) }
        #expect((1...limit).contains(requests.withLock { $0.most }))
    }
}
