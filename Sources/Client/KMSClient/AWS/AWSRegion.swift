internal import KMSTransport

/// Regions and the addresses of their KMS.
enum AWSRegion {
    private typealias Domains = (standard: String, dualStack: String)

    /// The domains of each partition, by the first parts of the region's name.
    private static var partitions: [String: Domains] {
        [
            "cn": ("amazonaws.com.cn", "api.amazonwebservices.com.cn"),
            "eusc": ("amazonaws.eu", "api.amazonwebservices.eu"),
            "us-iso": ("c2s.ic.gov", "api.aws.ic.gov"),
            "us-isob": ("sc2s.sgov.gov", "api.aws.scloud"),
            "eu-isoe": ("cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"),
            "us-isof": ("csp.hci.ic.gov", "api.aws.hci.ic.gov"),
        ]
    }

    /// The domains of all other regions.
    private static var commercial: Domains { ("amazonaws.com", "api.aws") }

    static func isName(_ text: String) -> Bool {
        let isPlain = text.utf8.allSatisfy { byte in
            byte == UInt8(ascii: "-") || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
                || (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte)
        }
        return isPlain && (1...40).contains(text.utf8.count)
    }

    /// Why AWS has no region of this name; nil if it has the form of one. An own endpoint may accept any name.
    static func mistake(in name: String) -> String? {
        func hasForm(_ name: String) -> Bool {
            let parts = name.split(separator: "-", omittingEmptySubsequences: false)
            return parts.count >= 3 && !parts.contains("") && parts.last?.allSatisfy(\.isNumber) == true
                && parts.dropLast().allSatisfy { $0.allSatisfy(\.isLetter) }
        }
        guard !hasForm(name) else { return nil }
        let words = name.prefix { !$0.isNumber }
        let number = name.dropFirst(words.count).prefix(while: \.isNumber)
        let guess = (words.split(separator: "-") + [number]).joined(separator: "-")
        guard hasForm(guess) else { return "\"\(name)\" is not the name of a region, such as eu-central-1" }
        let kind = name.hasPrefix(guess) && name.last != "-" ? "a zone, not a region" : "not the name of a region"
        return "\"\(name)\" is \(kind); write \(guess)"
    }

    /// - Parameter service: the name in front of the region.
    static func endpoint(_ region: String, of service: String, isFIPS: Bool, isDualStack: Bool) -> String {
        let parts = region.split(separator: "-")
        let prefix = parts.prefix(2).joined(separator: "-")
        let domains = partitions[prefix] ?? parts.first.flatMap { partitions[String($0)] } ?? commercial
        // In GovCloud, the standard endpoint of STS is also its FIPS endpoint.
        let hasSuffix = isFIPS && (service != "sts" || prefix != "us-gov" || isDualStack)
        let domain = isDualStack ? domains.dualStack : domains.standard
        return "https://\(service)\(hasSuffix ? "-fips" : "").\(region).\(domain)"
    }

    /// The region that an address of AWS names; nil for any other.
    static func ofEndpoint(_ address: String) -> String? {
        guard let host = try? EndpointURL(address).host.lowercased() else { return nil }
        let domains = ([commercial] + Array(partitions.values)).flatMap { [$0.standard, $0.dualStack] }
        guard domains.contains(where: { host.hasSuffix("." + $0) }) else { return nil }
        let labels = host.split(separator: ".").map(String.init)
        guard let service = labels.firstIndex(where: { $0 == "kms" || $0 == "kms-fips" }) else { return nil }
        return labels.dropFirst(service + 1).first
    }
}
