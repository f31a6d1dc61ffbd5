/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The headers of the C++ library that most of BoringSSL's files read. .ci/swiftpm has clang read them once, as a
 * module, which saves a tenth of the quick build.
 * Unlike a precompiled header, a module follows when a dependency changes its flags.
 *
 * BoringSSL's own headers must stay out: the pragmas that keep its names apart from OpenSSL's get lost in a module.
 */
#include <algorithm>
#include <atomic>
#include <iterator>
#include <memory>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>
