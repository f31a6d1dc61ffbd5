// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSClient

/// For administrators who manage policies as code, and for the clouds.
struct PrintOption: ParsableArguments {
    @Flag(
        name: .customLong("print"),
        help: "Show the policies and settings instead of applying them. It sends no request.")
    var isChosen: Bool = false

    func show(_ documents: [AccessDocument], _ options: ConnectionOptions) throws {
        guard !documents.isEmpty else {
            throw CommandFailure(
                .input, "kmsctl has no such policy to print for the selected KMS",
                remedy:
                    "For a cloud's servers, set KMS_PKCS11_BACKEND; for OpenBao or Vault, add --slot openbao. kmsd and DSM need none."
            )
        }
        try Output.show(["documents": documents], asJSON: options.json) {
            let parts: [String] = documents.map { document in
                "# \(document.name): \(document.purpose)\n"
                    + document.content.dropLast(document.content.last == "\n" ? 1 : 0)
            }
            return parts.joined(separator: "\n\n")
        }
    }
}
