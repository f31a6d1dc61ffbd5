// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import Testing

struct ChainDownloadsTests {
    @Test(arguments: [
        "http://a.test/hunter2", "http://127.0.0.1/hunter2", "https://a:hunter2@a.test/a", "https://a.test/a?hunter2",
        "a.test/hunter2",
    ])
    func aURLNeedsTLSAndIsNotRepeated(text: String) throws {
        #expect(try ChainDownloads.url("https://a.test/a").text == "https://a.test/a")
        let failure = #expect(throws: CommandFailure.self) { try ChainDownloads.url(text) }
        #expect(failure?.sentence.contains("hunter2") == false)
    }
}
