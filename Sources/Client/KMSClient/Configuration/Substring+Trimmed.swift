// SPDX-License-Identifier: Apache-2.0

extension Substring {
    /// Without surrounding white space. Foundation's method would link all of Foundation into the module.
    var trimmed: String {
        var rest = drop(while: \.isWhitespace)
        while rest.last?.isWhitespace == true { rest.removeLast() }
        return String(rest)
    }
}
