// SPDX-License-Identifier: Apache-2.0
import ArgumentParser

/// The first help screen, and the pages of `kmsctl help TOPIC`. ArgumentParser writes each command's own help.
enum HelpPages {
    /// The page that these arguments ask for.
    static func page(for arguments: [String]) -> String? {
        if arguments == ["version"] { return KMSCtl.version }
        guard ["help", "--help", "-help", "-h"].contains(arguments.first ?? "help") else { return nil }
        switch Array(arguments.dropFirst()) {
        case []: return firstScreen
        case ["all"], ["--all"]: return allCommands
        case ["environment"]: return environment
        case ["exit-codes"]: return exitCodes
        default: return nil
        }
    }

    private static var firstScreen: String {
        """
        kmsctl keeps private keys in a key management service (KMS).

        USAGE: kmsctl COMMAND [OPTIONS]

          login           Log in to the KMS. Its help also shows how to start one.

        Keys for any PKCS#11 program:
          key generate    Generate a key in the KMS.
          app create      Create the credential that is the program's PIN.
          doctor          Find out why a signature fails.

        Move NGINX's keys into the KMS, in this order:
          renewer setup   Once, beside the KMS: renew all sites' certificates.
          server add      Write a web server's credential to a file.
          nginx adopt     On that server: import its keys, and take over renewal.

        Run the sites:
          status          Show what needs attention, now or at the next renewal.
          site renew      Get a new certificate now.
          site add        Add a site or a name.
          site rotate     Replace a site's key.
          server remove   Cut a web server off.
          audit           Show who has used a key.

        Example and options: kmsctl help COMMAND
        More: kmsctl help all | environment | exit-codes, kmsctl --version, man kmsctl
        """
    }

    private static var allCommands: String {
        CommandName.all.map { command in
            command.text + String(repeating: " ", count: max(1, 24 - command.text.count)) + command.abstract
        }.joined(separator: "\n")
    }

    private static var environment: String {
        """
        KMSCTL_ENDPOINT              URL of the KMS
        FORTANIX_API_ENDPOINT        used if KMSCTL_ENDPOINT is not set
        KMSCTL_CA_FILE               CA certificate file for verifying the KMS
        KMSCTL_SESSION               path of the session file
        KMSCTL_PASSWORD              your password, for `login` and `password`
        KMSCTL_CODE                  your TOTP or recovery code, for `login`
        KMSCTL_OPTIONS_FILE          options file of a renewal or deployment unit
        FORTANIX_API_KEY             API key of the app to act as
        KMS_PKCS11_CONF              path of the module's configuration file
        FORTANIX_PKCS11_CONFIG_PATH  used if KMS_PKCS11_CONF is not set
        BAO_ADDR, VAULT_ADDR         URL of an OpenBao or Vault cluster
        BAO_CACERT, VAULT_CACERT     its CA certificate file
        BAO_TOKEN, VAULT_TOKEN       its administrator's token
        """
    }

    private static var exitCodes: String {
        """
        0   success
        1   the KMS or kmsctl refused the request
        2   a local file, key or setting is unusable, output cannot be written,
            or something needs attention
        3   the KMS is unreachable, untrusted or unavailable
        4   you are not logged in, or the KMS rejected the credential
        5   object not found
        6   the ACME client obtained no usable certificate
        64  usage error

        `kmsctl config check` and `kmsctl agent` use the codes of sysexits.h instead.
        """
    }
}
