// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSSupport
import TestSupport
import Testing

struct SubprocessTests {
    @Test(arguments: [("exit 0", nil), ("exit 3", "exited with status 3"), ("kill -9 $$", "was killed by signal 9")])
    func onlyStatusZeroIsSuccess(script: String, reason: String?) throws {
        #expect(try Subprocess.capture(["/bin/sh", "-c", script], environment: .basic).failure?.reason == reason)
    }

    @Test func aProgramThatHangsIsKilled() {
        expect(refusal: "timed out after 1 s") {
            try ManualClock().run { try Subprocess.run(["sleep", "600"], environment: .basic, seconds: 1) }
        }
    }

    @Test func itsLogIsPrivate() throws {
        let folder = try ConfigurationFolder()
        let log = folder.path + "/log"
        try Subprocess.run(["echo", "token"], environment: .basic, seconds: 3_600, outputFile: log)
        #expect(try content(log) + mode(log) == "token\n600")
    }
}
