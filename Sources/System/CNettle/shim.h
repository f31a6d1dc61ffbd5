/* SPDX-License-Identifier: Apache-2.0 */
#include <nettle/ecc-curve.h>
#include <nettle/ecdsa.h>
