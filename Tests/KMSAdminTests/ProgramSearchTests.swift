// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Testing

struct ProgramSearchTests {
    @Test func onlyAnExecutableFileIsAProgram() {
        #expect(Subprocess.programs(named: "sh", in: "/nonexistent:/bin") == ["/bin/sh"])
        #expect(Subprocess.programs(named: "bin", in: "/usr").isEmpty)
        #expect(Subprocess.programs(named: "passwd", in: "/etc").isEmpty)
    }
}
