// SPDX-License-Identifier: Apache-2.0
import CPKCS11
import Cryptoki
import Dispatch
import KMSBackend
import KMSClient
import KMSSupport
import Testing

@Suite("Concurrent signatures share a request, and each gets its own result")
struct SignatureBatchTests {
    enum Response: CaseIterable {
        case labelled, unlabelled, unlabelledAndReversed, oneLabelTwice, incomplete, refused
    }

    @Test(arguments: zip(Response.allCases, [0, 0, 2, 2, 1, 3]))
    func whatIsMissingOrUncertainIsSignedAlone(response: Response, singles: Int) throws {
        let rig = try rig { signatures throws(BackendError) in
            let items: [(Int?, Int)] =
                switch response {
                case .labelled: [(2, 2), (0, 0), (1, 1)]
                case .unlabelled: [(nil, 0), (nil, 1), (nil, 2)]
                case .unlabelledAndReversed: [(nil, 2), (nil, 1), (nil, 0)]
                case .oneLabelTwice: [(0, 1), (0, 0), (2, 2)]
                case .incomplete: [(0, 0), (1, 1), (3, 2)]
                case .refused: throw BackendError(.forbidden, "no batches")
                }
            return items.map { BatchItemResult(index: $0, result: .success(signatures[$1])) }
        }
        #expect(try signConcurrently(3, rig) == [CKR_OK, CKR_OK, CKR_OK])
        #expect(rig.backend.state.withLock { [$0.batchSizes, [$0.signatures.count]] } == [[3], [singles]])
    }

    @Test func aRefusalFailsOnlyItsOwnSignature() throws {
        let rig = try rig { signatures in
            [
                BatchItemResult(index: 0, result: .failure(BackendError(.forbidden, "disabled"))),
                BatchItemResult(index: 1, result: .success(signatures[1])),
            ]
        }
        #expect(try signConcurrently(2, rig).sorted() == [CKR_OK, CKR_KEY_FUNCTION_NOT_PERMITTED])
    }

    @Test(arguments: [(true, [64, 2]), (false, [])])
    func theSizeIsLimitedAndBatchesCanBeTurnedOff(isOn: Bool, sizes: [Int]) throws {
        let rig = try rig(batches: isOn) { _ in [] }
        #expect(try Set(signConcurrently(66, rig)) == [CKR_OK])
        #expect(rig.backend.state.withLock { $0.batchSizes.sorted(by: >) } == sizes)
    }

    private func rig(batches: Bool = true, _ response: @escaping FakeBackend.BatchResponse) throws -> Rig {
        let rig = try Rig {
            $0.batchesSignatures = batches
            $0.failoverMilliseconds = 600_000
            $0.keepReadySeconds = 0
        }
        rig.backend.state.withLock { $0.batchResponse = response }
        return rig
    }

    /// Signs different data in tasks, as a server does, and verifies each signature.
    private func signConcurrently(_ count: UInt8, _ rig: Rig) throws -> [CK_RV] {
        let pair = try rig.pair(token: true)
        let results = Locked<[CK_RV]>([])
        let hasEnded = DispatchSemaphore(value: 0)
        func sign(_ number: UInt8) {
            let rv = result {
                let session = rig.session(CK_SESSION_HANDLE(number))
                let signature = try session.sign(TestMechanism(CKM_ECDSA_SHA256), pair.privateKey, [number])
                try session.verify(TestMechanism(CKM_ECDSA_SHA256), pair.publicKey, [number], signature)
            }
            results.withLock { $0.append(rv) }
            hasEnded.signal()
        }
        let hasBegun = BackgroundTask.begin {
            for number in 1...count where BackgroundTask.spawn({ sign(number) }) == nil { hasEnded.signal() }
        }
        try #require(hasBegun)
        for _ in 1...count { hasEnded.wait() }
        return results.withLock { $0 }
    }
}
