// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSNginx

extension LocalNginx {
    /// The NGINX module that nginx.conf must load; nil if NGINX can read key references already.
    func missingModule() throws -> String? {
        let readsReferences =
            program?.hasStaticModule == true || !configuration.kmsModules.isEmpty
            || !configuration.values(of: "ssl_engine").isEmpty || OwnProvider.configured != nil
        guard !readsReferences else { return nil }
        if let installed = program?.installedModule { return installed }
        throw CommandFailure(
            .input, "the NGINX module, which reads key references, is not installed",
            remedy:
                "Run `apt install kms-nginx`. For an NGINX from another source, build the module as install.md says, and copy it to \(program?.moduleDirectory ?? "its modules")."
        )
    }
}
