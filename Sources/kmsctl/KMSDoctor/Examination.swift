// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSClient
import KMSFleet
import KMSNginx

extension Diagnosis {
    /// Runs all steps, in order. Without `keys`, it tests every signing key.
    package mutating func examine(
        _ options: ConnectionOptions, keys: [String], keyFiles: [String], nginxConfiguration: String?,
        hasScratch: Bool = false
    ) {
        let isRequested = nginxConfiguration != nil
        let coversNginx = isRequested || options.areOfModule
        let unreadable = readNginx(nginxConfiguration)
        if let nginx, !isRequested, coversNginx { unitVariables = NginxVariables.adoptIfNeeded(of: nginx) }
        nginxKeys = nginx?.keys(read: KeyFiles.kind) ?? []
        let leavesOutNginx = nginxNeedsKMS && !coversNginx
        if !coversNginx { (nginx, nginxKeys) = (nil, []) }
        if options.areOfModule, options.slot == nil { credentialRemedy = nginx?.credentialRemedy }
        let paths = keyFiles + nginxKeys.compactMap { nginx?.configuration.resolve($0.value) }
        references = paths.unique.compactMap(ReferenceFile.init)
        if keys.isEmpty, !hasScratch, isOnlyRenewer(options) {
            skip(.configuration, slot: nil, "the module is not configured, and a renewer does not need it")
        } else {
            walk(options, keys: keys, hasScratch: hasScratch)
        }
        openSSL(isOptional: nginxKeys.contains(where: \.kind.isOwnFile))
        self.keyFiles()
        referenceAlgorithms()
        if leavesOutNginx {
            skip(
                .nginx, slot: nil, "these settings may be another program's. To test NGINX with them, add --nginx-conf")
        }
        if let nginx { nginxSetup(nginx, isRequested: isRequested) }
        if coversNginx {
            if let unreadable { unreadableNginx(unreadable, isRequested: isRequested) }
            sites(isRequested: isRequested, options)
        }
        secrets(keyFiles: keyFiles, nginx: nginx?.configuration)
        seLinux()
    }

    private mutating func walk(_ options: ConnectionOptions, keys: [String], hasScratch: Bool) {
        let plan = run(.configuration) { [unitVariables] () throws(CommandFailure) in
            let plan = try DoctorPlan(options, unitVariables: unitVariables)
            return (plan, plan.notes.joined(separator: "; "))
        }
        guard let plan else { return omit([.dns, .tcp, .tls, .clock, .authentication, .list, .signature], slot: nil) }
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
            expiry(in: target.slot, keys: keys)
            fallback(of: target.slot, isFallback: isFallback, keys: keys, options)
        }
        if let folder = plan.countersDirectory { counters(folder) }
        if let nginx { nginxRestart(nginx, settings: plan.configuration) }
    }
}

extension ConnectionOptions {
    /// Whether doctor tests the machine's own settings, which NGINX uses too.
    var areOfModule: Bool {
        [endpoint, caFile, apiKeyFile, Environment.value("KMS_PKCS11_CONF")].allSatisfy { $0 == nil }
    }
}
