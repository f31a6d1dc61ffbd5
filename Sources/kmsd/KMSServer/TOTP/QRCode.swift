// SPDX-License-Identifier: Apache-2.0
internal import CQRCode
internal import KMSStore
internal import KMSSupport

/// QR codes, encoded by libqrcodegen.
enum QRCode {
    /// The rows of modules, without a margin. "1" is dark.
    static func rows(of text: String) throws(KMSError) -> [String] {
        // qrcodegen_BUFFER_LEN_MAX, which Swift cannot import.
        let length = (177 * 177 + 7) / 8 + 1
        var (scratch, code) = ([UInt8](repeating: 0, count: length), [UInt8](repeating: 0, count: length))
        defer {
            scratch.withUnsafeMutableBytes { Secret.wipe($0) }
            code.withUnsafeMutableBytes { Secret.wipe($0) }
        }
        guard
            qrcodegen_encodeText(
                text, &scratch, &code, qrcodegen_Ecc_LOW, qrcodegen_VERSION_MIN, qrcodegen_VERSION_MAX,
                qrcodegen_Mask_AUTO, true)
        else { throw .internalError }
        let side = 0..<qrcodegen_getSize(code)
        return side.map { y in String(side.map { x in qrcodegen_getModule(code, x, y) ? "1" : "0" }) }
    }
}
