// SPDX-License-Identifier: Apache-2.0
import ArgumentParser

struct DowngradeOption: ParsableArguments {
    @Flag(help: "Accept a chain that serves fewer clients than the current one, for example without one of its names.")
    var allowDowngrade: Bool = false
}
