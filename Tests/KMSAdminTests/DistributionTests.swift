// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Testing

struct DistributionTests {
    @Test(arguments: [
        ("VERSION_ID=\"12\"\nID=debian\n", Distribution.debian),
        ("ID=ubuntu\nID_LIKE=debian\n", .debianDerivative),
        ("ID=linuxmint\r\nID_LIKE=\"ubuntu debian\"\r\n", .debianDerivative),
        ("ID=\"amzn\"\nID_LIKE=\"fedora\"", .redHat),
        ("ID='rocky'\nID_LIKE='rhel centos fedora'", .redHat),
        ("#ID=debian\nID=arch", .other),
        ("", .other),
    ])
    func theFamily(text: String, expected: Distribution) { #expect(Distribution(osRelease: text) == expected) }
}
