// SPDX-License-Identifier: Apache-2.0
// This target has the link options of kms_openssl.so, and no code. With a Swift file, both of SwiftPM's build systems
// link with swiftc. Without one, Swift Build links with clang, which has other options.
