// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

/// The roles and policies that kmsctl writes, and what it leaves alone.
struct OpenBaoRoleTests {
    private let kms: Transcript
    private let roles: any RoleAdministration
    private let reports: any ReportStore
    private let server = RoleHolder(.server, name: "web", group: "g")
    private let marker = "# kmsctl wrote this policy for auth/kms-server-web, and overwrites it.\n"

    private static let ownToken = """
        path "auth/token/lookup-self" { capabilities = ["read"] }
        path "auth/token/renew-self" { capabilities = ["update"] }
        path "auth/token/revoke-self" { capabilities = ["update"] }

        """
    private let signingPolicy = """
        path "g/keys" { capabilities = ["list"] }
        path "g/keys/+" { capabilities = ["read"] }
        path "g/sign/+" { capabilities = ["update"] }
        path "kms-reports/g/snapshot" { capabilities = ["read"] }
        path "kms-reports/g/kms-server-web/*" { capabilities = ["create", "read", "update", "delete", "list"] }
        \(ownToken)
        """
    private let setupPolicy = """
        path "g/keys" { capabilities = ["list"] }
        path "g/keys/+" { capabilities = ["read"] }
        path "g/wrapping_key" { capabilities = ["read"] }
        path "g/keys/+/import" { capabilities = ["update"] }
        path "g/keys/+/set-certificate" { capabilities = ["create", "update"] }
        path "g/keys/kms-renewer/*" { capabilities = ["deny"] }
        path "sys/capabilities-self" { capabilities = ["update"] }
        path "auth/kms-server-web/role/setup" { capabilities = ["delete"] }
        \(ownToken)
        """

    init() throws {
        kms = try Transcript()
        let backend = try kms.openBao("mount = 'g'\nauth_mount = 'kms-server-web'")
        roles = try #require(backend.roleAdministration)
        reports = try #require(backend.reportStore)
        kms.names.merge([
            "auth": "GET /v1/sys/auth -> 200", "mounts": "GET /v1/sys/mounts -> 200", "empty": #"{"data":{}}"#,
            "description": "Created by kmsctl for a server of the group g",
            "ownAuth": #"{"data":{"kms-server-web/":{"type":"approle","description":"$description"}}}"#,
            "foreignAuth": #"{"data":{"kms-server-web/":{"type":"approle","description":"mine"}}}"#,
            "ownGroup": #"{"type":"transit","description":"Created by kmsctl for the keys of a group of web servers"}"#,
            "ownReports":
                #"{"type":"kv","description":"Created by kmsctl for the reports of web servers and renewers"}"#,
            "signing": "/v1/sys/policies/acl/kms-server-web", "setup": "/v1/sys/policies/acl/kms-setup-web",
            "ownPolicy": #"200 {"data":{"policy":\#(quoted(marker))}}"#,
            "foreignPolicy": #"200 {"data":{"policy":"x"}}"#,
            "role": "/v1/auth/kms-server-web/role", "report": "/v1/kms-reports/g/kms-server-web",
            "roleID": #"role-id -> 200 {"data":{"role_id":"id"}}"#,
            "writeSetupRole": """
            POST $role/setup {"token_policies":"kms-setup-web","token_no_default_policy":"true",
                "token_type":"service","token_ttl":"5m","token_max_ttl":"5m"} -> 204
            """,
        ]) { $1 }
    }

    @Test func aServerGetsLeastPrivileges() throws {
        try kms.expect(
            """
            $auth $empty
            GET $signing -> $none
            GET $setup -> $ownPolicy
            $auth $empty
            POST /v1/sys/auth/kms-server-web once {"type":"approle","description":"$description"} -> 204
            PUT $signing {"policy":\(quoted(marker + signingPolicy))} -> 204
            POST $role/signing {"token_policies":"kms-server-web","token_no_default_policy":"true",
                "token_type":"service","token_ttl":"1h"} -> 204
            PUT $setup {"policy":\(quoted(marker + setupPolicy))} -> 204
            $writeSetupRole
            """
        ) { try roles.create(server, deadline: soon) }
    }

    @Test func thePrintedPoliciesHaveLeastPrivileges() throws {
        let slot = try kms.slot(Transcript.openBaoSlot + "mount = 'g'")
        let documents = slot.documents
        #expect(documents["kms-server-web.hcl"] == signingPolicy && documents["kms-setup-web.hcl"] == setupPolicy)
        expectText(documents["roles.sh"], has: "umask 077\n", "token_ttl=5m token_max_ttl=5m secret_id_ttl=24h\n")
        expectText(documents["kms-pkcs11.conf"], has: #"auth_mount = "kms-server-web""#, #"mount = "g""#)
        let renewer = """
            path "g/keys" { capabilities = ["list"] }
            path "g/keys/+" {
              capabilities = ["create", "read", "update"]
              allowed_parameters = { "type" = [] }
            }
            path "g/keys/+/config" {
              capabilities = ["update"]
              allowed_parameters = { "min_encryption_version" = [] }
            }
            path "g/keys/+/rotate" { capabilities = ["update"] }
            path "g/keys/+/set-certificate" { capabilities = ["create", "update"] }
            path "g/sign/+" { capabilities = ["update"] }
            path "kms-reports/g/*" { capabilities = ["read", "list"] }
            path "kms-reports/g/kms-renewer-g/*" { capabilities = ["create", "read", "update", "delete", "list"] }
            \(Self.ownToken)
            """
        #expect(slot.renewerDocuments.map(\.content) == [renewer])
        expectText(
            slot.grant(of: [GrantedKey(name: "a", id: nil)]),
            has: #"path "g/keys/a" { capabilities = ["read"] } path "g/sign/a" { capabilities = ["update"] }"#)
    }

    @Test(arguments: ["*", "a/+", "a\" { }", "../sys", ""]) func aGroupNameCannotWidenAPolicy(name: String) throws {
        var slot = try kms.slot(Transcript.openBaoSlot)
        try slot.select(group: "team/a")
        #expect(throws: ConfigurationError.self) { try slot.select(group: name) }
        #expect(slot.group == "team/a")
    }

    @Test func whatKmsctlHasNotCreatedIsNeitherOverwrittenNorDeleted() throws {
        let create = { try roles.create(server, deadline: soon) }
        kms.expect("$auth $foreignAuth", fails: .conflict, "the auth mount", create)
        kms.expect("$auth $ownAuth\nGET $signing -> $foreignPolicy", fails: .conflict, "the policy", create)
        kms.expect("$auth $foreignAuth", fails: .conflict, "does not disable") {
            try roles.delete(server, deadline: soon)
        }
        try kms.expect("$auth $foreignAuth\n$mounts $empty", returns: []) { try roles.holders(deadline: soon) }
        kms.expect(#"$mounts {"data":{"g/":{"type":"kv"}}}"#, fails: .conflict, "type kv") {
            try roles.createGroup("g", deadline: soon)
        }
        kms.expect(#"$mounts {"data":{"kms-reports/":{"type":"kv"}}}"#, fails: .conflict, "has not created") {
            try reports.enableReports(for: server, deadline: soon)
        }
    }

    @Test func aDeletedServerLosesItsTokensBeforeItsReports() throws {
        try kms.expect(
            """
            $auth $ownAuth
            GET $signing -> $ownPolicy
            DELETE $signing -> 204
            GET $setup -> $foreignPolicy
            DELETE /v1/sys/auth/kms-server-web -> 204
            $mounts {"data":{"kms-reports/":$ownReports}}
            DELETE $report -> 204
            GET $report?list=true -> 200 {"data":{"keys":["host","a b","folder/"]}}
            DELETE $report/host -> 204
            """
        ) { try roles.delete(server, deadline: soon) }
    }

    @Test func aGroupIsDeletedOnlyIfItIsOwnAndUnused() throws {
        try kms.expect("$mounts $empty\nPOST /v1/sys/mounts/h once $ownGroup -> 204") {
            try roles.createGroup("h", deadline: soon)
        }
        kms.names["own"] = #"$mounts {"data":{"h/":$ownGroup}}"#
        kms.names["list"] = "$own\n$auth $ownAuth\n$own\nGET /v1/h/keys?list=true&limit=1&after="
        let scripts = [
            #"$mounts {"data":{"h/":{"type":"transit"}}}"#, #"$list -> 200 {"data":{"keys":["a"]}}"#,
            "$own\n$auth " + kms.expand("$ownAuth").replacing("group g", with: "group h") + "\n$own",
            "$list -> $none\nDELETE /v1/sys/mounts/h -> 204",
        ]
        let delete = { try roles.deleteUnusedGroup("h", deadline: soon) }
        for script in scripts { try kms.expect(script, delete) }
        kms.expect("$list -> $denied", fails: .forbidden, "denied", delete)
    }

    @Test func aSetupCredentialExpiresAndReplacesEarlierOnes() throws {
        try kms.expect(
            """
            DELETE $role/setup -> 204
            $writeSetupRole
            POST $role/setup/secret-id once {"ttl":"600s","metadata":"*"} -> 200 {"data":{"secret_id":"canary"}}
            GET $role/setup/$roleID
            GET $role/setup/$roleID
            POST $role/setup/secret-id/lookup {"secret_id":"canary"} -> 200 {}
            """, returns: "id:canary"
        ) { try roles.issue(.setup, of: server, seconds: 600, deadline: soon).text }
        for (metadata, isValid) in [
            (try kms.field("metadata", sentTo: "/secret-id"), true), (#"{"expires":"1"}"#, false),
        ] {
            try kms.expect(
                """
                GET $role/setup/secret-id?list=true -> 200 {"data":{"keys":["x"]}}
                POST $role/setup/secret-id-accessor/lookup {"secret_id_accessor":"x"} -> 200 {"data":{"metadata":\(metadata)}}
                """, returns: isValid
            ) { try roles.setupExpiry(of: server, deadline: soon) != nil }
        }
        try kms.expect("DELETE $role/setup -> 204") { try roles.endOwnSetup(deadline: soon) }
    }

    @Test func aCredentialIsSentOnlyToItsOwnRole() throws {
        let lookup = "\n" + #"POST $role/signing/secret-id/lookup {"secret_id":"canary"} -> "#
        let cases = [
            ("id:canary", lookup + "200 {}", true), ("id:canary", lookup + "204", false), ("other:canary", "", false),
        ]
        for (credential, rest, isAccepted) in cases {
            try kms.expect("GET $role/signing/$roleID" + rest, returns: isAccepted) {
                try roles.accepts(Secret(credential), as: .signing, of: server, deadline: soon)
            }
        }
    }

    @Test func aPodIsTheServerOfItsPolicy() throws {
        let pod = try #require(try kms.openBao("mount = 'g'").reportStore)
        for (policy, holder) in [("kms-server-web", Optional(server)), ("kms-renewer-g", nil), ("web", nil)] {
            let script = #"GET /v1/auth/token/lookup-self -> 200 {"data":{"policies":["default","\#(policy)"]}}"#
            try kms.expect(script, returns: holder) { pod.ownServer(deadline: soon) }
        }
    }

    @Test func reportsStayInTheirHoldersFolder() throws {
        #expect(reports.ownServer(deadline: soon) == server)
        for (host, name) in [("host", "host"), ("../x", "2e2e2f78")] {
            try kms.expect(#"PUT $report/\#(name) {"report":"text"} -> 204"#) {
                try reports.setReport("text", of: server, host: host, deadline: soon)
            }
        }
        for (stored, text) in [(#""text""#, "text"), ("7", "")] {
            try kms.expect(#"GET $report/host -> 200 {"data":{"report":\#(stored)}}"#, returns: text) {
                try reports.report(of: server, host: "host", deadline: soon)
            }
        }
        let snapshot = try kms.expect(
            #"GET /v1/kms-reports/g/snapshot -> 200 {"data":{"started":"7","failed":"true","taking":"9"}}"#
        ) {
            try reports.lastSnapshot(deadline: soon)
        }
        #expect(snapshot?.start == 7 && snapshot?.hasFailed == true && snapshot?.unfinishedSince == 9)
    }

    @Test func aNewServerIsListedAsAReporter() throws {
        try kms.expect(
            """
            $mounts $empty
            POST /v1/sys/mounts/kms-reports once $ownReports -> 204
            GET /v1/kms-reports/g?list=true -> $none
            $auth $empty
            $mounts $empty
            PUT $report {"since":"*"} -> 204
            """
        ) { try reports.enableReports(for: server, deadline: soon) }
        try kms.expect(
            """
            GET /v1/kms-reports/g?list=true -> 200 {"data":{"keys":["kms-server-web","kms-server-web/","snapshot"]}}
            GET $report -> 200 {"data":{"since":"7"}}
            """, returns: ["web 7"]
        ) { try reports.reporters(deadline: soon).map { "\($0.holder.name) \($0.since ?? 0)" } }
    }

    @Test func enablingReportsOverwritesNoForeignPolicy() {
        kms.expect(
            """
            $mounts {"data":{"kms-reports/":$ownReports}}
            GET /v1/kms-reports/g?list=true -> $none
            $auth $ownAuth
            $mounts $empty
            $auth $ownAuth
            GET $signing -> $foreignPolicy
            """, fails: .conflict, "the policy"
        ) { try reports.enableReports(for: server, deadline: soon) }
    }

    @Test func aServerWithPrintedRolesIsKnownByItsReports() throws {
        kms.names["both"] = #"$mounts {"data":{"g/":$ownGroup,"kms-reports/":$ownReports}}"#
        try kms.expect(
            """
            $auth $foreignAuth
            $both
            $both
            GET /v1/kms-reports/g?list=true -> 200 {"data":{"keys":["kms-server-web","kms-renewer-g"]}}
            """, returns: [server]
        ) { try roles.holders(deadline: soon) }
    }

    @Test func aServersSettingsKeepTheNamespace() throws {
        let roles = try kms.backend(Transcript.openBaoSlot + "namespace = 'team'").roleAdministration
        let expected = [
            "backend": "openbao", "mount": "g", "auth": "approle", "auth_mount": "kms-server-web", "namespace": "team",
        ]
        #expect(roles?.settings(of: server) == expected)
    }

    @Test func theClusterCountsItsStoppedNodes() throws {
        let read = "GET /v1/sys/storage/raft/configuration -> "
        let count = { try roles.memberCount(deadline: soon) }
        try kms.expect(read + #"200 {"data":{"config":{"servers":[{},{},{}]}}}"#, returns: 3, count)
        kms.expect(read + "$denied", fails: .forbidden, "denied") { try count() as Any }
        try kms.expect(#"GET /v1/sys/ha-status -> 200 {"nodes":[{"api_address":"a"}]}"#, returns: ["a"]) {
            roles.nodes(deadline: soon)
        }
    }
}
