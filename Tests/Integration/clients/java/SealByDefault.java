// Encrypts as Java does when only the usual name of OAEP is said: SHA-256 for the label, SHA-1 for the mask.
// Arguments: the provider's configuration and the file with the PIN, both unused, and a public key in DER. Prints hex.

import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyFactory;
import java.security.spec.X509EncodedKeySpec;
import java.util.HexFormat;
import javax.crypto.Cipher;

public final class SealByDefault {
    public static void main(String[] arguments) throws Exception {
        byte[] key = Files.readAllBytes(Path.of(arguments[2]));
        Cipher cipher = Cipher.getInstance("RSA/ECB/OAEPWithSHA-256AndMGF1Padding");
        cipher.init(Cipher.ENCRYPT_MODE, KeyFactory.getInstance("RSA").generatePublic(new X509EncodedKeySpec(key)));
        System.out.println(HexFormat.of().formatHex(cipher.doFinal("from Java".getBytes())));
    }
}
