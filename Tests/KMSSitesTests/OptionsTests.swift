// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSRenewal
import KMSSupport
import TestSupport
import Testing

struct OptionsTests {
    @Test(arguments: [
        ("--http --http.port :1 run --profile p", 4, "OWN --http --http.port :1 run --profile p"),
        ("--http --http.port :1 run --profile p", 5, "run OWN --http --http.address=:1 --profile p"),
        ("run --profile p --http.address :1 -s URL", 4, "OWN --server URL --http.port=:1 run --profile p"),
        ("--eab --hmac -c --kid=k", 5, "run OWN --eab --eab.hmac=-c --eab.kid=k"),
    ])
    func eitherSpellingWorksWithEitherLego(given: String, version: Int, expected: String) throws {
        #expect(try LegoOptions(given.shellWords ?? []).run(version: version, own: ["OWN"]) == expected.shellWords)
    }

    @Test func aDryRunUsesStagingAndNoHook() throws {
        let words = try LegoOptions(["run", "--run-hook", "reload"]).forDryRun.run(version: 4, own: [])
        let staging = "https://acme-staging-v02.api.letsencrypt.org/directory"
        #expect(words == ["--server", staging, "run", "--always-deactivate-authorizations=true"])
    }

    @Test(arguments: ["LEGO_OPTIONS=a 'b c'\r\n", "# x\n LEGO_OPTIONS = \"a\n'b c'\"", "LEGO_OPTIONS=a \\\n \"b c\"\n"])
    func aUnitsFile(text: String) throws {
        let folder = try ConfigurationFolder()
        try folder.write(text, to: "www.conf")
        #expect(try OptionsFile(path: folder.path + "/www.conf").words("LEGO_OPTIONS") == ["a", "b c"])
    }

    @Test func quotingRoundTripsAndNothingTraps() {
        let pieces = ["-", "=", " ", "'", "\"", "\\", "run", "s", "é", "\n"]
        for number in 1..<5_000 {
            let word = String(number).compactMap(\.wholeNumberValue).map { pieces[$0] }.joined()
            #expect(word.shellWord.shellWords == [word])
            #expect((try? LegoOptions(word.shellWords ?? []))?.run(version: 5, own: []).first == "run")
        }
    }

    @Test func aTimerCannotAllowEveryDowngrade() throws {
        let folder = try ConfigurationFolder()
        let file = try folder.write("KMSCTL_OPTIONS=--slot a --allow-downgrade")
        #expect(failureMessage { _ = try OptionsFile(path: file) }.hasSuffix("would apply to every later run"))
    }
}
