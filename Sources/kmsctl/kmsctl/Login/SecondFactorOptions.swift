// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSSupport

/// The part of `kmsctl login` that follows the password.
struct SecondFactorOptions: ParsableArguments {
    @Option(help: ArgumentHelp("File with a TOTP code or recovery code (- for standard input).", valueName: "file"))
    var codeFile: String?

    @Flag(help: "Set up or replace your second factor (kmsd only). Needs a terminal.")
    var enrollTotp: Bool = false

    /// Opens a session. Asks for a code or starts the enrollment if the KMS requires it.
    func authenticate(_ client: AdminClient, basic: Secret) throws -> AuthResponse {
        guard !enrollTotp else {
            try client.requireKmsd(for: "--enroll-totp", remedy: "Use the console of Fortanix DSM.")
            return try enroll(client, basic)
        }
        do {
            let response = try withCode { try client.authenticate(basic: basic, proof: $0) }
            if let left = response.recoveryCodesLeft {
                Output.note("recovery codes left: \(left); to replace your second factor, log in with --enroll-totp")
            }
            return response
        } catch let failure as CommandFailure where failure.cause == .refusal(.enrollmentRequired) {
            Output.note("your account requires two-factor authentication")
            return try enroll(client, basic)
        }
    }

    private func withCode<Response>(_ send: (SecondFactorProof?) throws -> Response) throws -> Response {
        do {
            return try send(nil)
        } catch let failure as CommandFailure where failure.cause == .refusal(.codeRequired) {
            return try send(SecondFactorProof(code: try code().text))
        }
    }

    private func code() throws -> Secret {
        if let codeFile { return try SecretInput.file(codeFile, what: "the code") }
        if let code = Environment.value("KMSCTL_CODE") { return Secret(code) }
        guard let code = Terminal.askSecret("Authentication code or recovery code: "), !code.isEmpty else {
            throw CommandFailure(
                .input, "this user has two-factor authentication, and no code was given",
                remedy: "Specify --code-file FILE, set KMSCTL_CODE, or run this on a terminal.")
        }
        return code
    }

    // MARK: Enrollment

    private func enroll(_ client: AdminClient, _ basic: Secret) throws -> AuthResponse {
        // The secret and the recovery codes must not end up in a log.
        guard isatty(STDERR_FILENO) == 1 else {
            throw CommandFailure(
                .input, "setting up two-factor authentication needs a terminal",
                remedy: "Run this command on a terminal, or sign in to the console.")
        }
        let enrollment = try withCode { try client.beginEnrollment(basic: basic, proof: $0) }
        Output.write("Scan this QR code with an authenticator app:\n\(Self.picture(enrollment.qr))")
        Output.write("Or enter this setup key: \(Output.printable(enrollment.secret))\n")
        while let code = Terminal.askSecret("Code from the app: "), !code.isEmpty {
            do {
                let proof = SecondFactorProof(code: code.text, ticket: enrollment.ticket)
                let response = try client.authenticate(basic: basic, proof: proof)
                Output.write("Save these recovery codes. Each works once, and they are not shown again:\n")
                for code in response.recoveryCodes ?? [] { Output.write("  \(Output.printable(code))\n") }
                return response
            } catch let failure as CommandFailure where failure.cause == .refusal(.wrongCode) {
                Output.note("the code is wrong; check the device's clock, and try again")
            }
        }
        throw CommandFailure(.input, "no code was given, so your second factor is unchanged")
    }

    /// Draws two rows of modules in each line, black on white, with the margin that scanners need.
    private static func picture(_ rows: [String]) -> String {
        let modules = rows.prefix(177).map { Array($0.utf8) }
        func bit(_ x: Int, _ y: Int) -> Int {
            modules.indices.contains(y) && modules[y].indices.contains(x) && modules[y][x] == UInt8(ascii: "1") ? 1 : 0
        }
        let blocks: [Character] = [" ", "▀", "▄", "█"]
        return stride(from: -4, to: modules.count + 4, by: 2).map { y -> String in
            let line = String((-4..<modules.count + 4).map { x -> Character in blocks[bit(x, y) + 2 * bit(x, y + 1)] })
            return "\u{1B}[30;107m\(line)\u{1B}[0m\n"
        }.joined()
    }
}
