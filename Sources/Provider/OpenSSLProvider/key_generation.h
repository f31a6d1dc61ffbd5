/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_KEY_GENERATION_H
#define KMS_KEY_GENERATION_H

/*
 * Ends the process with status 1 if its command line is one of openssl(1) that generates a private key. With an HSM's
 * engine such a command creates the key in the HSM; here it would write a real private key that passes for a reference.
 *
 * An error would not stop it: openssl continues without an engine that fails. An engine's own key methods would also
 * replace the providers for every signature and key exchange. The exit comes before openssl truncates its output file.
 */
void key_generation_refuse(const char *engine);

#endif
