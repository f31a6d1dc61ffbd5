import ArgumentParser
import OpenSSLCrypto

extension KeyCommand {
    struct Reference: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Write a key file that only names the key.",
                discussion: """
                    For programs that want the path of a private key, as NGINX, Apache, HAProxy and PostgreSQL. They use \
                    the key in the KMS where OpenSSL has the provider of kms-pkcs11 or the provider pkcs11. The file holds \
                    the key's pkcs11: URI and no secret:

                      kmsctl key reference www-key --output www-key.pem
                    """)
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name or kid of the private key.")
        var name: String
        @OptionGroup var place: OutputOption

        func run() throws {
            try place.check()
            let client = try options.keyReader()
            defer { client.close() }
            let key = client.view(try client.key(name))
            guard let uri = key.pkcs11_uri, key.isPrivate else {
                throw CommandFailure(
                    .refused, "\"\(name)\" is no private key",
                    remedy: "Name an RSA or EC key with its private half; kmsctl key list shows the types.")
            }
            let pem = try KeyReference.pem(uri: uri)
            guard let file = try place.file() else {
                return try Output.show(["pem": pem], asJSON: options.json) { String(pem.dropLast()) }
            }
            try PrivateFile.write(Array(pem.utf8), to: file)
            try Output.show(["output": file], asJSON: options.json) { "\(file) names the key \(key.name ?? name)." }
        }
    }
}
