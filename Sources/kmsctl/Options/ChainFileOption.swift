// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport

struct ChainFileOption: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Use this file for the chain instead of the KMS. AWS, Azure and Google need it.", valueName: "file"))
    var chainFile: String?

    func validate() throws { try PrivateFile.validate(chainFile, option: "--chain-file") }
}
