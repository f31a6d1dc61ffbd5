// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import HTTPTypes
import KMSMaintenance
import KMSModel
import KMSServer
import KMSStore
import KMSSupport
import Testing

@Suite("kmsd allow-export")
struct AllowExportTests {
    @Test("it needs the master key, opens only the selected keys, and its undo also closes their successors")
    func allowAndUndo() async throws {
        try await TestKMS.run { kms in
            let web = try await kms.app("web", permissions: ["EXPORT", "MANAGE"])
            let kid = try await kms.signingKey("site", web)
            try await kms.signingKey("foreign", kms.app("other"))
            _ = try await kms.key(#"{"name":"open","obj_type":"AES","key_size":128,"key_ops":["EXPORT"]}"#, web)
            let admin = try await kms.administrator()
            func exportable() async throws -> [String] {
                var names: [String] = []
                for name in ["site", "copy", "foreign", "open"] {
                    let answer = try await kms.ask(.post, "/crypto/v1/keys/export", #"{"name":"\#(name)"}"#, as: admin)
                    if answer.status == 200 { names.append(name) }
                }
                return names
            }
            var change = ExportChange(
                in: kms.directory, masterKey: .init(variable: Secret(String(repeating: "5a", count: 32))))
            change.groups = ["web"]
            expectFailure(.configuration, "does not belong") { try change.run() }
            change.masterKey = MasterKeySource()
            change.keys = ["unknown"]
            expectFailure(.noInput, "nothing was changed") { try change.run() }
            #expect(try await exportable() == ["open"])
            try await kms.ask(.get, "/crypto/v1/keys/\(kid)", as: admin).expect(200, #""never_exportable":true"#)

            change.keys = []
            #expect(try change.run().apps.map(\.name) == ["web"])
            try await kms.ask(.get, "/crypto/v1/keys/\(kid)", as: admin).expect(200, #""never_exportable":false"#)
            try await kms.post("keys/copy", #"{"key":{"name":"site"},"name":"copy"}"#, web).expect(201)
            try await kms.post("keys/rekey", #"{"name":"site"}"#, web).expect(200)
            #expect(try await exportable() == ["site", "copy", "open"])
            #expect(try await kms.records(#"allow-export added EXPORT to "site""#) == 1)
            #expect(try await kms.records(#"exported "site""#) == 1)

            change.isUndo = true
            #expect(try change.run().changed.count == 3)
            #expect(try await exportable() == ["open"])
            #expect(try await kms.stored(kid)?.neverExportable == false)
        }
    }
}
