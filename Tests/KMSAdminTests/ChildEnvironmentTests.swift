// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Testing

struct ChildEnvironmentTests {
    private static let variables: [String: [String]] = [
        "basic": ["PATH", "HOME", "LC_ALL", "SSL_CERT_FILE", "https_proxy", "NO_PROXY"],
        "lego": ["LEGO_CA_CERTIFICATES"],
        "module": ["FORTANIX_API_KEY", "CLOUDHSM_PIN", "KMS_PKCS11_API_KEY", "KMSCTL_SESSION"],
        "administrator": ["KMSCTL_PASSWORD", "KMSCTL_CODE", "KMSD_MASTER_PASSPHRASE"],
        "aws": ["AWS_SECRET_ACCESS_KEY"],
        "azure": ["AZURE_CLIENT_SECRET", "IDENTITY_HEADER", "IMDS_ENDPOINT", "MSI_SECRET"],
        "google": ["GOOGLE_APPLICATION_CREDENTIALS", "GOOGLE_CLOUD_PROJECT", "GCE_PROJECT", "CLOUDSDK_CONFIG"],
        "vault": ["BAO_TOKEN", "VAULT_TOKEN"],
        "other": ["DO_AUTH_TOKEN"],
    ]

    private static let table: [(ChildEnvironment, String)] = [
        (.basic, "basic"),
        (.module, "basic lego module aws azure google vault other"),
        (.lego(provider: nil, runsScript: false), "basic lego"),
        (.lego(provider: "digitalocean", runsScript: false), "basic lego other"),
        (.lego(provider: "route53", runsScript: false), "basic lego other aws"),
        (.lego(provider: "azuredns", runsScript: false), "basic lego other azure"),
        (.lego(provider: "gcloud", runsScript: false), "basic lego other google"),
        (.lego(provider: "exec", runsScript: true), "basic lego other aws azure google vault"),
        (.lego(provider: nil, runsScript: true), "basic lego other aws azure google vault"),
    ]

    @Test(arguments: table)
    func aProgramInheritsOnlyWhatItNeeds(environment: ChildEnvironment, groups: String) {
        let all = Dictionary(uniqueKeysWithValues: Self.variables.values.joined().map { ($0, "value") })
        let expected = groups.split(separator: " ").flatMap { Self.variables[String($0)] ?? [] }
        #expect(environment.selecting(from: all).variables.keys.sorted() == expected.sorted())
    }

    @Test func theProgramGetsOnlyTheSelection() throws {
        let environment = ChildEnvironment.basic.selecting(from: ["TZ": "UTC", "FORTANIX_API_KEY": "secret"])
        #expect(try Subprocess.capture(["/usr/bin/env"], environment: environment).output == "TZ=UTC\n")
    }
}
