/* SPDX-License-Identifier: Apache-2.0 */
#if __has_include(<qrcodegen/qrcodegen.h>)
#include <qrcodegen/qrcodegen.h>
#else
#include <qrcodegen.h>
#endif
