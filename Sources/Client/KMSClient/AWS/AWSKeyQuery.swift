// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import KMSBackend

/// A name by which DescribeKey finds a key: an alias, a key ID, or the ARN of either.
struct AWSKeyQuery {
    /// The values to try as `KeyId`, in this order.
    let keyIDs: [String]
    /// The label of the key that is found.
    let label: String
    /// The part of an ARN before `key/` or `alias/`; nil for any other name.
    let arnPrefix: String?

    /// Parses the label of a search. An alias takes precedence over a key ID.
    ///
    /// - Returns: nil if the label can only be in a tag.
    /// - Throws: `notFound` for an ARN that this slot cannot use.
    init?(label: String, region: String) throws(BackendError) {
        if label.hasPrefix("arn:") {
            self.init([label], label: label, arnPrefix: try AWSKeyQuery.prefix(ofARN: label, region: region))
        } else if AWSKeyName.isAlias(label) {
            self.init(["alias/" + label] + (AWSKeyQuery.isKeyID(label) ? [label] : []), label: label)
        } else {
            return nil
        }
    }

    /// Parses an entry of the setting `keys`. A key ID takes precedence over an alias.
    ///
    /// - Throws: `notFound` for a name that this slot cannot use.
    init(entry: String, region: String) throws(BackendError) {
        let alias = String(entry.dropFirst("alias/".count))
        if entry.hasPrefix("alias/"), AWSKeyName.isAlias(alias) {
            self.init([entry], label: alias)
        } else if !entry.hasPrefix("alias/"), let query = try AWSKeyQuery(label: entry, region: region) {
            self.init(query.keyIDs.reversed(), label: entry, arnPrefix: query.arnPrefix)
        } else {
            throw BackendError(
                .notFound, "\"\(entry)\" is not an alias, a key ID or an ARN",
                cause: .invalidKeyName,
                remedy: "An alias has only letters, digits and /_-, and does not begin with aws/.")
        }
    }

    private init(_ keyIDs: [String], label: String, arnPrefix: String? = nil) {
        self.keyIDs = keyIDs
        self.label = label
        self.arnPrefix = arnPrefix
    }

    /// The `KeyId` of later requests. Only an ARN reaches a key of another account, and an alias can move to another key.
    func reference(to id: String) -> String { arnPrefix.map { "\($0)key/\(id)" } ?? id }

    private static func isKeyID(_ text: String) -> Bool { UUID(uuidString: text) != nil || text.hasPrefix("mrk-") }

    private static func prefix(ofARN arn: String, region: String) throws(BackendError) -> String {
        let fields = arn.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        let resource = (fields.last ?? "").split(separator: "/", maxSplits: 1).map(String.init)
        // Each field has the characters of an alias, so no `@` reaches `AWSKeyName`.
        guard fields.count == 6, fields[2] == "kms", fields.dropLast().allSatisfy(AWSKeyName.isAlias),
            resource.count == 2, ["key", "alias"].contains(resource[0]), AWSKeyName.isAlias(resource[1])
        else {
            throw BackendError(
                .notFound, "\"\(arn)\" is not the ARN of a KMS key or alias",
                cause: .invalidKeyName,
                remedy: "Write arn:aws:kms:REGION:ACCOUNT:key/KEY-ID or arn:aws:kms:REGION:ACCOUNT:alias/NAME.")
        }
        guard fields[3] == region else {
            throw BackendError(
                .notFound, "\(arn) is in region \(fields[3]), but the slot's region is \(region)",
                cause: .invalidKeyName, remedy: "Set region = \"\(fields[3])\", or add a slot for that region.")
        }
        return fields.dropLast().joined(separator: ":") + ":"
    }
}
