// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import Testing

struct SiteMatchTests {
    private static let words: [(String, SiteMatch?)] = [
        ("www-example-com", .key), ("WWW.example.com", .mainName), ("example.com", .furtherName),
        ("a.shop.example.com", .belowWildcard), ("*.shop.example.com", .furtherName), ("a.b.shop.example.com", nil),
        ("shop.example.com", nil), ("WWW-example-com", nil), ("", nil),
    ]

    @Test(arguments: words)
    func aWordNamesASite(word: String, match: SiteMatch?) {
        let names = ["*.shop.example.com", "example.com", "www.example.com"]
        #expect(SiteMatch(word, key: "www-example-com", names: names) == match)
    }

    @Test func aSiteKeepsTheNameThatAWildcardHasReplaced() {
        #expect(SiteMatch("www.example.com", key: "www-example-com", names: ["*.example.com"]) == .furtherName)
    }
}
