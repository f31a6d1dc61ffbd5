// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSModel
import OpenSSLCrypto

/// The errors and notes of a `Renewal`.
struct RenewalWording {
    /// Why a new certificate is not what was ordered.
    enum Defect {
        case otherKey
        case flaw(ChainProblem)
        case missingNames([AlternativeName])
        case alreadyDue
    }

    let key: String
    /// See `RenewalJob.immediateOrder`.
    let immediateOrder: String

    private var clockRemedy: String { "Synchronize the clock with NTP (timedatectl set-ntp true)." }

    private func date(_ seconds: Int64) -> String { Timestamp(seconds: seconds).rfc3339 }

    // MARK: Wrong arguments

    static func droppedNames(_ names: [AlternativeName]) -> CommandFailure {
        CommandFailure(
            .issuance, "--domain lacks \(names.text), which the current certificate has", cause: .invalidRequest,
            remedy: "Omit --domain to keep the names. To remove a name, add --force and --allow-downgrade.")
    }

    var rotationWithChainFile: CommandFailure {
        CommandFailure(.input, "--new-key with --chain-file needs Azure or Google", remedy: "Omit one of them.")
    }

    func otherKeysChain(_ chain: CertificateChain, in file: String) -> CommandFailure {
        CommandFailure(
            .input, "\(file) has a certificate of another key, for \(chain.names.text)",
            remedy: "Check the key's name and the file. To replace that certificate, specify its names with --domain.")
    }

    var lackOfNames: CommandFailure {
        CommandFailure(.input, "\"\(key)\" has no certificate to take the names from", remedy: "Specify --domain.")
    }

    func otherName(_ name: String?) -> CommandFailure {
        CommandFailure(.input, "\"\(key)\" is not the key's name", remedy: "Use \(name ?? "it").")
    }

    // MARK: Obstacles

    var standby: CommandFailure {
        CommandFailure(
            .unreachable, "the first KMS endpoint is unreachable, and a renewal on a standby would be lost",
            remedy: "Try again later. If the nodes share their data, select one with --endpoint.")
    }

    func compromisedKey(remedy: String) -> CommandFailure {
        CommandFailure(
            .refused, "nothing was ordered, because the key \"\(key)\" was reported to the CA as compromised",
            remedy: remedy)
    }

    /// - Parameter offset: the CA's time minus this machine's.
    func clockDiffers(by offset: Int64) -> String {
        "this machine's clock is \(Output.duration(seconds: abs(offset))) \(offset < 0 ? "ahead of" : "behind")"
            + " the CA's, so the CA's is used. \(clockRemedy)"
    }

    func clockIsAhead(by seconds: Int64) -> CommandFailure {
        CommandFailure(
            .input,
            "nothing was ordered, because this machine's clock is \(Output.duration(seconds: seconds)) ahead of the KMS's",
            remedy: clockRemedy)
    }

    // MARK: Waits

    func thirdRenewal(waitsUntil time: Int64) -> String {
        "the CA asks for a third renewal within a day, which waits until \(date(time)). To order now, \(immediateOrder)"
    }

    func backoff(until time: Int64) -> CommandFailure {
        CommandFailure(
            .issuance, "several orders have failed, so the next one waits until \(date(time))",
            remedy: "Fix the cause that the earlier runs logged. To order now, \(immediateOrder).")
    }

    func pause(_ reason: String, until time: Int64) -> CommandFailure {
        CommandFailure(
            .issuance, "\(reason), so the next order waits until \(date(time))", cause: .invalidRequest,
            remedy: "The first run after that time orders again. To order now, \(immediateOrder).")
    }

    // MARK: The new certificate

    func untested(_ names: [AlternativeName]) -> String {
        "warning: the CA issued a certificate for \(names.text) without challenges, so these are untested"
    }

    func downgrade(_ failure: CommandFailure) -> CommandFailure {
        CommandFailure(
            .issuance, failure.message, cause: .downgrade,
            remedy: (failure.remedy ?? "") + " For a test, use --dry-run.")
    }

    func refusal(_ defect: Defect) -> CommandFailure {
        let reason =
            switch defect {
            case .otherKey: "lego saved no certificate that matches the key"
            case .flaw(let flaw): flaw.message
            case .missingNames(let names): "it lacks a requested name: \(names.text)"
            case .alreadyDue: "it is already due for renewal"
            }
        return CommandFailure(
            .issuance, "the new certificate was not stored: \(reason)",
            remedy:
                "Check the CA, lego's options and this machine's clock. To order another one now, \(immediateOrder).")
    }
}
