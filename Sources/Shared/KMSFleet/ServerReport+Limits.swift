// SPDX-License-Identifier: Apache-2.0

/// Why kmsd does not take a report.
package enum ReportRefusal: Error, Equatable {
    case invalid(String)
    /// The report is valid, but there is no room for it.
    case overLimit(String)
}

extension ServerReport {
    /// Holds `maxSites` sites with the longest texts.
    package static var maxBodyBytes: Int { 8_388_608 }
    package static var maxNewNames: Int { 10_000 }
    package static var maxUnusedNames: Int { 100 }
    package static var maxSecondKMSs: Int { 16 }
    package static var maxUnmanagedKeys: Int { 64 }
    /// From 1970 to the end of the year 9999, so that no sum of times overflows.
    private static var validTimes: ClosedRange<Int64> { 0...253_402_300_799 }

    /// The report within its limits, with a space for each character that could deceive a reader.
    package func checked(replacing isDeceptive: (Unicode.Scalar) -> Bool) throws(ReportRefusal) -> ServerReport {
        func clean(_ text: String, _ field: @autoclosure () -> String) throws(ReportRefusal) -> String {
            guard text.utf8.count <= Self.maxTextBytes else {
                throw .invalid("Field \"\(field())\" is longer than \(Self.maxTextBytes) bytes")
            }
            let isPlain = text.utf8.allSatisfy { (0x20..<0x7F).contains($0) }
            if isPlain { return text }
            return String(String.UnicodeScalarView(text.unicodeScalars.map { isDeceptive($0) ? " " : $0 }))
        }
        func cleanIfAny(_ text: String?, _ field: @autoclosure () -> String) throws(ReportRefusal) -> String? {
            guard let text else { return nil }
            return try clean(text, field())
        }
        func cleanFindings(_ findings: [Finding]?, _ field: String) throws(ReportRefusal) -> [Finding]? {
            try Self.check(count: findings?.count ?? 0, of: field, limit: Self.maxFindings)
            return try findings?.map { original throws(ReportRefusal) in
                try Self.check(count: original.parts?.count ?? 0, of: field + ".parts", limit: Self.maxParts)
                var finding = original
                finding.code = try cleanIfAny(original.code, field + ".kind")
                finding.detail = try clean(original.detail, field + ".detail")
                finding.parts = try original.parts?.map { part throws(ReportRefusal) in
                    try clean(part, field + ".parts")
                }
                finding.subjects = []
                finding.remedy = nil
                return finding
            }
        }
        try Self.check(count: sites.count, of: "sites", limit: Self.maxSites)
        try Self.check(count: challenges?.newNames.count ?? 0, of: "challenges.new_names", limit: Self.maxNewNames)
        guard !host.isEmpty else { throw .invalid("Field \"host\" is empty") }
        var report = self
        report.predates_restore = nil
        report.host = try clean(host, "host")
        report.version = try clean(version, "version")

        try Self.check(count: second_kms?.count ?? 0, of: "second_kms", limit: Self.maxSecondKMSs)
        for (index, second) in (second_kms ?? []).enumerated() {
            report.second_kms?[index].endpoint = try clean(second.endpoint, "second_kms.endpoint")
            report.second_kms?[index].problem = try cleanIfAny(second.problem, "second_kms.problem")
        }
        try Self.check(count: unmanaged_keys?.count ?? 0, of: "unmanaged_keys", limit: Self.maxUnmanagedKeys)
        for (index, digest) in (unmanaged_keys ?? []).enumerated() {
            report.unmanaged_keys?[index] = try clean(digest, "unmanaged_keys")
        }
        report.findings = try cleanFindings(findings, "findings")
        report.doubts = try cleanFindings(doubts, "doubts")
        report.doubts?.removeAll { $0.level == .ok || $0.level == .failure }
        report.findings?.removeAll { $0.level < .warning }
        if let challenges {
            var names: [String] = []
            for name in challenges.newNames { names.append(try clean(name, "challenges.new_names")) }
            report.challenges = Challenges(
                thumbprint: try clean(challenges.thumbprint, "challenges.thumbprint"), newNames: names)
        }
        for (index, site) in sites.enumerated() {
            report.sites[index].key = try clean(site.key, "sites.\(index).key")
            report.sites[index].name = try clean(site.name, "sites.\(index).name")
            report.sites[index].state = try clean(site.state, "sites.\(index).state")
            report.sites[index].serial = try cleanIfAny(site.serial, "sites.\(index).serial")
            report.sites[index].publicKey = try cleanIfAny(site.publicKey, "sites.\(index).public_key")
            report.sites[index].service = try cleanIfAny(site.service, "sites.\(index).service")
            report.sites[index].keyType = try cleanIfAny(site.keyType, "sites.\(index).key_type")
            report.sites[index].keyFamilies = try cleanIfAny(site.keyFamilies, "sites.\(index).key_families")
            report.sites[index].cause = try cleanIfAny(site.cause, "sites.\(index).cause")
            try Self.check(
                count: site.unusedNames?.count ?? 0, of: "sites.\(index).unused_names", limit: Self.maxUnusedNames)
            report.sites[index].unusedNames = try site.unusedNames?.map { name throws(ReportRefusal) in
                try clean(name, "sites.\(index).unused_names")
            }
            guard [site.notBefore, site.notAfter, site.provenAt].allSatisfy({ Self.validTimes.contains($0 ?? 0) })
            else {
                throw .invalid("Field \"sites.\(index)\" has a time that is not between the years 1970 and 9999")
            }
        }
        return report
    }

    private static func check(count: Int, of field: String, limit: Int) throws(ReportRefusal) {
        guard count <= limit else { throw .invalid("Field \"\(field)\" has \(count) entries; \(limit) are allowed") }
    }
}
