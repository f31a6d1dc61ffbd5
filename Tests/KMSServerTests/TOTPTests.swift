import KMSStore
import KMSSupport
import Testing

@Suite("TOTP")
struct TOTPTests {
    @Test("the codes are the last six digits of those in RFC 6238, appendix B")
    func vectors() throws {
        let vectors: [Int64: String] = [
            59: "287082", 1_111_111_109: "081804", 1_111_111_111: "050471", 1_234_567_890: "005924",
            2_000_000_000: "279037", 20_000_000_000: "353130",
        ]
        for (time, expected) in vectors {
            let code = try TOTP.code(
                Secret("12345678901234567890"), step: TOTP.step(at: time), in: ProcessContext.get())
            #expect(code.text == expected)
        }
        // RFC 4648, section 10.
        #expect(TOTP.base32(Secret("fooba")).text == "MZXW6YTB")
    }

    @Test("a code may be one step off, and invalidates all earlier codes", arguments: Int64(-3)...3)
    func window(offset: Int64) throws {
        let context = try ProcessContext.get()
        var factor = try #require(SecondFactor(encoded: Secret([UInt8](repeating: 0, count: 28))))
        func accepts(_ offset: Int64) throws -> Bool {
            let code = TypedCode(try TOTP.code(factor.secret, step: 100 + offset, in: context).text)
            factor = try #require(SecondFactor(encoded: factor.encoded))
            return try factor.consume(code, at: 3_015, in: context)
        }
        #expect(try accepts(offset) == (abs(offset) <= 1))
        if abs(offset) <= 1 { #expect(try (-1...offset).allSatisfy { try !accepts($0) }) }
    }

    @Test("only whole encodings are read")
    func lengths() {
        let valid = (0..<100).filter { SecondFactor(encoded: Secret([UInt8](repeating: 255, count: $0))) != nil }
        #expect(valid == [28, 60, 92])
    }
}
