// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSSupport

/// The permission bits of a file, in octal.
func mode(_ path: String) -> String {
    var status = stat()
    return stat(path, &status) == 0 ? String(status.st_mode & 0o7777, radix: 8) : "missing"
}

func content(_ path: String) throws -> String { String(decoding: try GivenFile(path: path).bytes, as: UTF8.self) }
