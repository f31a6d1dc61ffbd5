internal import FoundationEssentials

extension JSONDecoder {
    /// Takes base64 with the line breaks that `base64` and `openssl` put into it.
    static var ofWrappedBase64: JSONDecoder {
        let decoder = JSONDecoder()
        decoder.dataDecodingStrategy = .custom { decoder in
            let text = try decoder.singleValueContainer().decode(String.self)
            var base64 = Array(text.utf8)
            base64.removeAll { $0 == 0x20 || (0x09...0x0D).contains($0) }
            if let bytes = Data(base64Encoded: Data(base64)) { return bytes }
            throw DecodingError.dataCorrupted(
                .init(
                    codingPath: decoder.codingPath,
                    debugDescription: text.contains("-----BEGIN ")
                        ? "it is PEM text; send the base64 between the BEGIN and END lines" : "it is not base64"))
        }
        return decoder
    }
}
