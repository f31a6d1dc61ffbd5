// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend

/// The IAM policies of a group. They select its keys by a tag, so they need no key ID.
extension AWS {
    static var usesCloudIAM: Bool { true }

    private static var signingActions: [String] { ["DescribeKey", "GetPublicKey", "Sign"] }

    static func accessDocuments(server: String, group: String, _ slot: Configuration.Slot) -> [AccessDocument] {
        let region: String = slot[AWSSettings.self].region
        let tag: String = AWSTags.text(of: Array(group.utf8))
        let keys: [String] = [arn("key/*", slot)]
        let ownKeys: String = "{\"StringEquals\": {\"aws:ResourceTag/\(AWSTags.groupKey)\": \"\(tag)\"}}"
        let newKeys: String = "{\"StringEquals\": {\"aws:RequestTag/\(AWSTags.groupKey)\": \"\(tag)\"}}"
        let listing: String = statement(["ListAliases", "ListKeys"], on: ["*"])
        let webServer: [String] = [statement(signingActions + ["ListResourceTags"], on: keys, if: ownKeys), listing]
        let administrator: [String] = [
            statement(["CreateKey", "TagResource"], on: ["*"], if: newKeys),
            // A new key's tag can take five minutes to affect authorization, so its creation cannot depend on that.
            statement(["DescribeKey", "GetPublicKey", "ListResourceTags"], on: keys),
            statement(["GetParametersForImport", "ImportKeyMaterial"], on: keys),
            statement(["CreateAlias", "DeleteAlias"], on: keys + [arn("alias/*", slot)]),
            statement(["Sign", "DisableKey", "EnableKey", "ScheduleKeyDeletion"], on: keys, if: ownKeys),
            listing,
        ]
        return [
            .slot(
                like: slot, defaultEndpoint: AWSRegion.endpoint(region, of: "kms", isFIPS: false, isDualStack: false),
                settings: [("region", region), ("key_group", tag)],
                note: "The administrator needs it too, because key_group tags each new key."),
            AccessDocument(
                name: "web-server.json", purpose: "Attach this IAM policy to the role of \(server).",
                content: policy(webServer)),
            AccessDocument(
                name: "administrator.json",
                purpose:
                    "Attach this IAM policy to the administrator who imports and replaces keys, never to a web server.",
                content: policy(administrator)),
        ]
    }

    static func grant(of keys: [GrantedKey], _ slot: Configuration.Slot) -> String {
        let resources: [String] = keys.map { arn("key/" + AWSKeyName(KeyID($0.id)).id, slot) }
        return "Add this statement to the server's IAM policy: " + statement(signingActions, on: resources)
    }

    private static func arn(_ resource: String, _ slot: Configuration.Slot) -> String {
        "arn:*:kms:\(slot[AWSSettings.self].region):*:\(resource)"
    }

    private static func statement(_ actions: [String], on resources: [String], if condition: String? = nil) -> String {
        func list(_ items: [String]) -> String { "[" + items.map { "\"\($0)\"" }.joined(separator: ", ") + "]" }
        let names: String = list(actions.map { "kms:" + $0 })
        let rest: String = condition.map { ", \"Condition\": " + $0 } ?? ""
        return "{\"Effect\": \"Allow\", \"Action\": \(names), \"Resource\": \(list(resources))\(rest)}"
    }

    private static func policy(_ statements: [String]) -> String {
        let lines: String = statements.map { "    " + $0 }.joined(separator: ",\n")
        return "{\n  \"Version\": \"2012-10-17\",\n  \"Statement\": [\n\(lines)\n  ]\n}\n"
    }
}
