/* SPDX-License-Identifier: Apache-2.0 */
#include <openssl/err.h>
#include <openssl/provider.h>
#include <openssl/ssl.h>
