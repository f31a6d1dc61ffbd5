internal import FoundationEssentials

extension JSONDecoder {
    /// Takes base64 with the line breaks that `base64` and `openssl` put into it. That is slower, so it is for bodies that
    /// the ordinary decoder refuses.
    static var ofWrappedBase64: JSONDecoder {
        let decoder = JSONDecoder()
        decoder.dataDecodingStrategy = .custom { decoder in
            let text = try decoder.singleValueContainer().decode(String.self)
            if let bytes = Data(base64Encoded: Data(text.utf8.filter { !" \t\r\n".utf8.contains($0) })) { return bytes }
            throw DecodingError.dataCorrupted(
                .init(
                    codingPath: decoder.codingPath,
                    debugDescription: text.contains("-----BEGIN ")
                        ? "it is PEM text; send the base64 between the BEGIN and END lines" : "it is not base64"))
        }
        return decoder
    }
}
