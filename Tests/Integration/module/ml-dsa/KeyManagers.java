// SPDX-License-Identifier: Apache-2.0
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.Provider;
import java.security.Security;
import java.security.Signature;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.X509KeyManager;

/** Selects an EC key as a TLS server does, and signs with it. The key manager SunX509 loads every key of the token. */
public class KeyManagers {
    public static void main(String[] arguments) throws Exception {
        Provider provider = Security.getProvider("SunPKCS11").configure(arguments[0]);
        char[] pin = Files.readString(Path.of(arguments[1])).toCharArray();
        KeyStore store = KeyStore.getInstance("PKCS11", provider);
        store.load(null, pin);
        for (String algorithm : new String[] {"SunX509", "PKIX"}) {
            KeyManagerFactory factory = KeyManagerFactory.getInstance(algorithm);
            factory.init(store, pin);
            X509KeyManager manager = (X509KeyManager) factory.getKeyManagers()[0];
            String alias = manager.chooseServerAlias("EC", null, null);
            Signature signer = Signature.getInstance("SHA256withECDSA", provider);
            signer.initSign(manager.getPrivateKey(alias));
            signer.update((byte) 1);
            Signature verifier = Signature.getInstance("SHA256withECDSA");
            verifier.initVerify(manager.getCertificateChain(alias)[0]);
            verifier.update((byte) 1);
            System.out.println(algorithm + " " + verifier.verify(signer.sign()));
        }
    }
}
