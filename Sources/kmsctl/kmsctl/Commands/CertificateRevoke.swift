// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains
import KMSRenewal
import KMSServing
import KMSSupport
import OpenSSLCrypto

struct CertificateRevoke: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "revoke", abstract: "Revoke a key's certificate at the ACME CA.",
            discussion: """
                The default is the current certificate, which the next renewal then replaces. If web servers use it, \
                renew and deploy first, and revoke with --previous. Without lego's options after "--", kmsctl uses \
                those of the adopted site.
                """)
    }

    enum Reason: String, WordArgument {
        case unspecified, keyCompromise, affiliationChanged, superseded, cessationOfOperation

        /// RFC 5280, section 5.3.1.
        var code: Int {
            switch self {
            case .unspecified: 0
            case .keyCompromise: RenewalState.keyCompromise
            case .affiliationChanged: 3
            case .superseded: 4
            case .cessationOfOperation: 5
            }
        }
    }

    @OptionGroup var options: ConnectionOptions
    @OptionGroup var choice: CertificateChoice
    @Option(help: "Reason for the CA.")
    var reason: Reason = .unspecified
    @Flag(help: "Revoke a certificate although web servers use it, or might. --reason keyCompromise implies it.")
    var force: Bool = false
    @Flag(help: "Do not ask for confirmation.")
    var yes: Bool = false
    @OptionGroup var directory: StateOption
    @Argument(parsing: .postTerminator, help: "Options for lego, as for `cert renew`.")
    var legoOptions: [String] = []

    func validate() throws { _ = try LegoOptions(legoOptions) }

    func run() throws {
        let subject = try choice.subject(
            for: .stop, options, state: directory.state, needsCA: legoOptions.isEmpty)
        let name = subject.key
        guard var job = try legoOptions.isEmpty ? subject.job(orders: false) : subject.job(with: legoOptions) else {
            throw subject.lackOfJob
        }
        // --state selects another account.
        job.acme?.stateDirectory = subject.stateDirectory
        let (chain, current, newKey) = try subject.withKMS(.read) {
            (try choice.chain(of: subject, $0), try subject.source.read(name, $0), $0.remedies.newKey(for: name))
        }
        if case .own(let issuer) = job.source, current?.notes.site?.isFromOwnCA(chain) == true {
            throw issuer.lackOfRevocation
        }
        if job.acme == nil, let renewer = subject.renewer {
            var earlier = chain
            earlier.notes.site = current?.notes.site
            job = try renewer.job(forKey: name, earlier, orders: false)
        }
        let isCurrent = chain.leaf.der == current?.leaf.der
        let state = try subject.revocations
        let isChanged: Bool = !state.isConfirmedRevoked(chain)
        if isChanged {
            if !force, reason != .keyCompromise, !state.isRevoked(chain) {
                try subject.withKMS(.read) { try $0.use(of: chain, ofKey: name, isCurrent: isCurrent) }
                    .permit(.certificateRevocation, of: "serial \(chain.serial) of \(name)")
            }
            if !yes, !state.isRevoked(chain) {
                let confirmation = Confirmation(verb: "revoke")
                try confirmation.requireTerminal()
                try confirmation.ask(
                    "Revoke the \(isCurrent ? "CURRENT" : "earlier") certificate for \(chain.names.text) (\(chain.summary))?"
                )
            }
            let isRevoked: Bool = reason == .keyCompromise && job.revokeWithOwnKey(chain)
            if !isRevoked { try job.revoke(chain, reason: reason.code) }
        }
        // Another account can have another --state, but sync and undo read only the site's.
        if let site = subject.site {
            let own = try RenewalState(directory: site.stateDirectory, key: name)
            try own.whileLocked {
                if reason == .keyCompromise { try own.markKeyCompromised(of: chain) }
                try own.markRevoked(chain)
            }
        }
        try record(chain, of: subject, job.state)
        if reason == .keyCompromise, chain.publicKeyInfo == current?.publicKeyInfo {
            let isSite = subject.isRenewedByLocalRenewer || subject.site?.isSelfRenewed == true
            let step = isSite ? "run `kmsctl site rotate \(name.shellWord) --compromised`" : "\(newKey), and renew"
            Output.note("the compromised key is still in use: \(step)")
        } else if isCurrent {
            Output.note("the servers still use it: run `kmsctl cert renew \(subject.selector)` now")
        }
        try Output.show(CertificateView(chain, key: name, event: "revoked"), changed: isChanged, asJSON: options.json) {
            Output.printable("\(name): serial \(chain.serial) is revoked")
        }
    }

    /// Stores the revocation with the current chain, so that no machine returns to the certificate.
    private func record(_ revoked: CertificateChain, of subject: CertificateSubject, _ state: RenewalState) throws {
        guard subject.source.chainFile == subject.store.chainFile, !subject.store.isRemote else { return }
        do {
            try state.whileLocked {
                try subject.withKMS(.change) { kms in
                    kms.forgetResponses()
                    guard var current = try subject.store.read(subject.key, kms), !current.listsAsRevoked(revoked)
                    else { return }
                    current.listAsRevoked(revoked)
                    let name = current.keyName ?? subject.key
                    let key = try kms.version(ofKey: name, for: current) ?? kms.key(name)
                    try subject.store.write(current, name: name, key: key, kms)
                }
            }
        } catch var failure as CommandFailure {
            failure.message =
                "serial \(revoked.serial) is revoked, but other machines do not know that: \(failure.message)"
            let credential = failure.isRefusal ? ", with a credential that can store the chain" : ""
            let remedies = [failure.isRefusal ? nil : failure.remedy, "Repeat this command\(credential)."]
            failure.remedy = remedies.compactMap(\.self).joined(separator: " ")
            throw failure
        }
    }
}
