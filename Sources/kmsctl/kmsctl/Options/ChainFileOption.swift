// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin

struct ChainFileOption: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Use this file for the chain instead of the KMS. AWS, Azure and Google need it. An HTTPS URL is read-only.",
            valueName: "file"))
    var chainFile: String?

    func validate() throws {
        guard let chainFile, ChainDownloads.isURL(chainFile) else {
            return try PrivateFile.validate(chainFile, option: "--chain-file")
        }
        do {
            _ = try ChainDownloads.url(chainFile)
        } catch {
            throw ValidationError("--chain-file: \(error.message).")
        }
    }
}
