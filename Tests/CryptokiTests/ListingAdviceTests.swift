// SPDX-License-Identifier: Apache-2.0
import Foundation
import KMSClient
import Testing

struct ListingAdviceTests {
    @Test func aSlowOrLongListingNamesTheSettingKeysOnce() async throws {
        let result = await #expect(processExitsWith: .success, observing: [\.standardErrorContent]) {
            let second: UInt64 = 1_000_000_000
            for (count, time) in [(49, 9 * second), (4_999, second - 1), (50, second), (5_000, 0)] {
                let advice = ListingAdvice()
                advice.note(count, nanoseconds: time)
                advice.note(count, nanoseconds: time)
            }
        }
        let log = String(decoding: try #require(result).standardErrorContent, as: UTF8.self)
        let counts = log.split(separator: "\n").filter { $0.contains("the setting `keys`") }.map {
            $0.firstMatch(of: /read all (\d+) keys/).map { String($0.1) }
        }
        #expect(counts == ["50", "5000"], "\(log)")
    }
}
