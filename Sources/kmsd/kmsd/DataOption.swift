// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Glibc
import KMSStore

struct DataOption: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Data directory. Default: KMSD_DATA if set, otherwise \(DataDirectory.packaged).", valueName: "dir"))
    var data: String?

    var directory: DataDirectory {
        if let data { return DataDirectory(data) }
        guard let variable = getenv("KMSD_DATA"), variable.pointee != 0 else {
            return DataDirectory(DataDirectory.packaged)
        }
        return DataDirectory(String(cString: variable))
    }
}
