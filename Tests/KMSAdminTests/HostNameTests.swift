// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import Testing

/// These names become file names, JSON keys and words of NGINX's configuration.
struct HostNameTests {
    @Test func aHostNameHasOnlyLettersDigitsAndSeparators() {
        #expect(HostName.parse("WWW.a-b_c.example") == "www.a-b_c.example")
        let others = ["", "a/b", "..", "a..b", "a\"b", "a b", "a;b", "a\nb", "*.example", "-a", "192.0.2.1", "é"]
        #expect((others + [String(repeating: "a", count: 64)]).compactMap(HostName.parse).isEmpty)
        #expect(HostName.keyName(for: "*.Shop/../é;.example") == "shop-example")
    }

    @Test(arguments: [
        "http://web.example/a.crt", "https://user:secret@web.example/a.crt", "https://web.example/?secret",
    ])
    func aChainsURLIsPlainHTTPS(text: String) {
        expect(refusal: "must have the form https://") { try ChainDownloads.url(text) }
        expect(refusal: nil) { try ChainDownloads.url("https://web.example/a.crt") }
    }
}
