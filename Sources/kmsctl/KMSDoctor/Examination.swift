// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSClient
import KMSFleet
import KMSNginx
import KMSSites

extension Diagnosis {
    /// Runs all steps, in order. Without `keys`, it tests every signing key.
    package mutating func examine(
        _ options: ConnectionOptions, keys: [String], keyFiles: [String], nginxConfiguration: String?,
        hasScratch: Bool = false
    ) {
        func readNginx() -> Result<NginxSetup, NginxConfiguration.Failure> {
            Result { () throws(NginxConfiguration.Failure) in try NginxSetup(path: nginxConfiguration, options: options)
            }
        }
        var nginx = readNginx()
        if nginxConfiguration == nil { unitVariables = NginxVariables.adoptIfNeeded(options, nginx: try? nginx.get()) }
        if !unitVariables.isEmpty { nginx = readNginx() }
        let setup = try? nginx.get()
        if let setup, NginxSetup.usesModuleSettings(options), options.slot == nil {
            credentialRemedy = LocalNginx(setup.configuration, program: setup.program).credentialRemedy
        }
        references = ReferenceFile.all(keyFiles: keyFiles, nginx: setup)
        if keys.isEmpty, !hasScratch, Self.isOnlyRenewer(options, nginx: setup) {
            skip(.configuration, slot: nil, "the module is not configured, and a renewer does not need it")
        } else {
            walk(options, keys: keys, nginx: setup, hasScratch: hasScratch)
        }
        openSSL(isOptional: setup?.keys.contains { $0.kind.isOwnFile } ?? false)
        self.keyFiles()
        referenceAlgorithms()
        switch nginx {
        case .success(let setup): self.nginx(setup)
        case .failure(let error): unreadableNginx(error, isRequested: nginxConfiguration != nil, options)
        }
        sites(setup, options)
        adoptedKeyFiles(setup)
        secrets(keyFiles: keyFiles, nginx: setup?.configuration)
        seLinux()
    }

    private mutating func walk(_ options: ConnectionOptions, keys: [String], nginx: NginxSetup?, hasScratch: Bool) {
        let plan = run(.configuration) { [unitVariables] () throws(CommandFailure) in
            let plan = try DoctorPlan(options, unitVariables: unitVariables)
            return (plan, plan.notes.joined(separator: "; "))
        }
        guard let plan else {
            for step in Step.Name.usual.dropFirst() { skip(step, slot: nil, Step.notTried) }
            return
        }
        targets = plan.targets
        if hasScratch {
            scratchSlot =
                targets.count == 1 ? targets.first?.slot.label : (try? options.target(for: .keys(.read)))?.slot.label
        }
        for warning in plan.warnings {
            warn(.configuration, slot: nil, subject: warning.variable, warning.detail, remedy: warning.remedy)
        }
        for target in plan.targets {
            if plan.targets.count > 1, !options.json {
                Output.print("Slot \"\(Output.printable(target.slot.label))\":")
            }
            // A key can have another name in a fallback.
            let isFallback = plan.targets.contains { $0.slot.fallback == target.slot.label }
            nodes(of: target, keys: isFallback ? [] : keys)
            expiry(in: target.slot, keys: keys, nginx: nginx)
            fallback(of: target.slot, isFallback: isFallback, keys: keys, nginx: nginx, options)
        }
        if let folder = plan.countersDirectory { counters(folder, nginx: nginx) }
        if let nginx { nginxRestart(nginx, settingsFile: plan.source, digest: plan.digest) }
    }
}
