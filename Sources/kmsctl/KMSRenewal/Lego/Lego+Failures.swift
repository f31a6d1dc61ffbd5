// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSChains
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto

/// Turns lego's log into a cause and a remedy.
extension Lego {
    static func deferral(in log: LegoLog) -> OrderDeferral? {
        let limit = log.problem?.type == "rateLimited" ? log.problem : nil
        guard limit != nil || log.refusedWait != nil else { return nil }
        let stated = limit?.retryTime.map { $0 - Timestamp.now.seconds }
        let seconds = [log.refusedWait, stated].compactMap(\.self).max() ?? 3_600
        let reason = limit.map { "the CA's rate limit is reached (\($0.text))" } ?? "the CA asks lego to retry later"
        return OrderDeferral(reason: reason, seconds: seconds)
    }

    /// Shows lego's messages, and returns their summary.
    package func failure(of outcome: Outcome, names: [String] = [], result: String, hint: String?) throws
        -> CommandFailure
    {
        outcome.log.showWithheld()
        if outcome.log.lacksProvider {
            return CommandFailure(
                .issuance, "the installed lego has no DNS provider \"\(options.provider ?? "")\"; \(result)",
                remedy:
                    "Debian's build omits cloudflare, azure, acme-dns and others, although `lego dnshelp` lists them. Check the name, or install lego's own release in /usr/local/bin."
            )
        }
        let failed = outcome.log.failedNames(among: names)
        let subject = failed.isEmpty ? "" : " for " + Output.firstFew(failed)
        guard let problem = outcome.log.problem else {
            let reason = outcome.failure?.reason ?? "exited with status 0"
            let remedy = ["Fix the error that lego prints.", hint, providerHint].compactMap(\.self)
            return CommandFailure(
                .issuance, "lego \(reason)\(subject); \(result)", cause: .refusedNames(failed),
                remedy: remedy.joined(separator: " "))
        }
        let detail = problem.detail.isEmpty ? "" : ": " + problem.detail
        let message = "the CA reports \(problem.type)\(subject)\(detail); \(result)"
        if problem.isLostAccount, options.requiresImportedAccount {
            return CommandFailure(
                .issuance, message, cause: .invalidRequest,
                remedy: "If the CA has deactivated the account, run `kmsctl renewer setup` with --new-account.")
        }
        if problem.type == "serverInternal" {
            return CommandFailure(.issuance, message, remedy: "The fault is the CA's, so see its status page.")
        }
        if problem.type == "caa" {
            return CommandFailure(.issuance, message, remedy: Self.caaRemedy(forAccount: outcome.accountURL))
        }
        if problem.isFailedChallenge, !names.isEmpty {
            return CommandFailure(.issuance, message, cause: .failedChallenge(failed), remedy: hint ?? challengeRemedy)
        }
        guard problem.isLostAccount, let folder = try accounts.folder(for: options) else {
            return CommandFailure(
                .issuance, message, cause: .refusedNames(failed), remedy: hint ?? "Fix the cause that the CA reports.")
        }
        return CommandFailure(
            .issuance, message, cause: .invalidRequest,
            remedy:
                "The CA no longer accepts the account. The next order registers a new one after you run: mv -T --backup=numbered \(folder.shellWord) \((Target.absolute(state) + "/lost-account").shellWord)"
        )
    }

    private var challengeRemedy: String {
        guard let provider = options.provider else {
            return "Check that each name's DNS records lead to this server, and that no firewall blocks the CA."
        }
        return "Check that the DNS provider \(provider) serves the zone of each name."
    }

    private static func caaRemedy(forAccount url: String?) -> String {
        "The name's CAA records must permit this CA"
            + (url.map { ", and any accounturi must include \($0)." } ?? ".")
            + " Let's Encrypt's test orders use a second account, so permit both. `kmsctl site caa NAME` prints the records."
    }

    private var providerHint: String? {
        guard options.provider != nil, let file = setup.variablesFile else { return nil }
        let account = user == nil ? "" : " It runs as the user \(LegoUser.name)."
        return "The DNS provider gets its variables from \(file), and not from the shell." + account
    }
}
