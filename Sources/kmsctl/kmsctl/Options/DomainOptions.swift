// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Glibc
import KMSAdmin
import KMSChains
import OpenSSLCrypto

/// The subject alternative names of a new certificate.
struct DomainOptions: ParsableArguments {
    @Option(
        name: .customLong("domain"),
        help: ArgumentHelp(
            "DNS name, wildcard, international name or IP address. Repeatable. Default: the names of the current certificate.",
            valueName: "name"),
        transform: DomainOptions.parse)
    var given: [AlternativeName] = []

    /// The names in their order, without duplicates.
    var names: [AlternativeName] {
        var seen: Set<AlternativeName> = []
        return given.filter { seen.insert($0).inserted }
    }

    static func parse(_ text: String) throws -> AlternativeName {
        if let address = AlternativeName(address: text) { return address }
        guard !text.contains(",") else {
            throw ValidationError("Specify one name, and repeat --domain for each further one.")
        }
        let wildcard = text.hasPrefix("*.") ? "*." : ""
        var name = String(text.dropFirst(wildcard.count))
        if !name.allSatisfy(\.isASCII) { name = try punycode(name) }
        if name.hasSuffix(".") { name.removeLast() }
        guard let host = HostName.parse(name), wildcard.count + host.count <= 253 else {
            throw ValidationError("Specify one DNS name or IP address, such as www.example.com or '*.example.com'.")
        }
        return .dns(wildcard + host)
    }

    /// IDNA2008 with the mappings of UTS #46. Like glibc, kmsctl loads libidn2 only for such a name.
    private static func punycode(_ name: String) throws -> String {
        typealias Lookup =
            @convention(c) (
                UnsafePointer<CChar>, UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>, CInt
            ) -> CInt
        guard let library = dlopen("libidn2.so.0", RTLD_NOW), let symbol = dlsym(library, "idn2_lookup_u8") else {
            throw ValidationError("International names need libidn2. Install it, or specify the xn-- form.")
        }
        // IDN2_NFC_INPUT and IDN2_NONTRANSITIONAL.
        let flags: CInt = 1 | 8
        var result: UnsafeMutablePointer<CChar>?
        guard unsafeBitCast(symbol, to: Lookup.self)(name, &result, flags) == 0, let result else {
            throw ValidationError("This is not a valid international domain name (IDNA2008).")
        }
        defer { free(result) }
        return String(cString: result)
    }
}
