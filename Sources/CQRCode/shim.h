/* SPDX-License-Identifier: Apache-2.0 */
#include <qrcodegen/qrcodegen.h>
