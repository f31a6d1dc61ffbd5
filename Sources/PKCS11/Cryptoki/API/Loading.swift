// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import Glibc
internal import KMSBackend
internal import KMSClient
internal import KMSModel
internal import KMSSupport

// The interface of Include/kms_loading.h.

/// A constant that callers keep for the life of the process, like `functionList`.
private nonisolated(unsafe) var loading = kms_loading(
    version: CK_VERSION(major: 1, minor: 3), can_postpone: canPostpone, refresh: refreshSlot,
    get_identity: getSlotIdentity, get_settings: getSettings, is_denied: isSigningDenied,
    get_placeholder: getPlaceholder, is_fallback: isFallback, is_unusable: isKeyUnusable, could_accept: couldAcceptPIN)

extension FunctionTables {
    static var loading: UnsafeMutablePointer<kms_loading> { withUnsafeMutablePointer(to: &Cryptoki.loading) { $0 } }
}

@c(kms_loading_can_postpone)
func canPostpone(slot: CK_SLOT_ID, load: UnsafeMutablePointer<kms_key_load>?) -> CK_BBOOL {
    var canPostpone = false
    _ = entry("can_postpone") { library throws(CKError) in
        guard let load else { throw CKError(CKR_ARGUMENTS_BAD) }
        guard let publicKey = try library.token(slot).postpone(try KeyLoader.Load(load.pointee)) else { return }
        if load.pointee.public_key == nil {
            guard let buffer = load.pointee.found, CK_ULONG(publicKey.count) <= load.pointee.found_length else {
                throw CKError(CKR_BUFFER_TOO_SMALL)
            }
            buffer.update(from: publicKey, count: publicKey.count)
            load.pointee.found_length = CK_ULONG(publicKey.count)
        }
        canPostpone = true
    }
    return canPostpone ? 1 : 0
}

@c(kms_loading_refresh)
func refreshSlot(slot: CK_SLOT_ID) -> CK_RV {
    entry("refresh") { library throws(CKError) in try library.token(slot).refresh() }
}

@c(kms_loading_get_identity)
func getSlotIdentity(slot: CK_SLOT_ID, digest: UnsafeMutablePointer<CK_BYTE>?) -> CK_RV {
    entry("get_identity") { library throws(CKError) in
        guard let digest else { throw CKError(CKR_ARGUMENTS_BAD) }
        let token = try library.token(slot)
        guard let bytes = try? library.identity(of: token)?.digest(with: token.login.credential, in: token.context),
            bytes.count == KMS_IDENTITY_SIZE
        else { throw CKError(CKR_FUNCTION_FAILED) }
        digest.update(from: bytes, count: bytes.count)
    }
}

@c(kms_loading_get_settings)
func getSettings(loaded: UnsafeMutablePointer<CK_BYTE>?, current: UnsafeMutablePointer<CK_BYTE>?) -> CK_RV {
    entry("get_settings") { library throws(CKError) in
        guard let loaded, let current, let old = library.settingsDigest else { throw CKError(CKR_ARGUMENTS_BAD) }
        let new = old.current(in: library.context)
        loaded.update(from: old.bytes, count: old.bytes.count)
        current.update(from: new.bytes, count: new.bytes.count)
    }
}

@c(kms_loading_is_denied)
func isSigningDenied(slot: CK_SLOT_ID, publicKey: UnsafePointer<CK_BYTE>?, length: CK_ULONG) -> CK_BBOOL {
    test("is_denied", slot, publicKey, length) { $0.keyLoader.isDenied($1, on: $0) }
}

@c(kms_loading_is_unusable)
func isKeyUnusable(slot: CK_SLOT_ID, publicKey: UnsafePointer<CK_BYTE>?, length: CK_ULONG) -> CK_BBOOL {
    test("is_unusable", slot, publicKey, length) { token, publicKey in
        guard let object = token.store.key(withPublicKey: publicKey), let key = object.key else { return false }
        return !key.isEnabled || key.state != .active || !object.attributes.flag(CKA_SIGN)
    }
}

private func test(
    _ name: StaticString, _ slot: CK_SLOT_ID, _ publicKey: UnsafePointer<CK_BYTE>?, _ length: CK_ULONG,
    _ body: (Token, [UInt8]) -> Bool
) -> CK_BBOOL {
    var isTrue = false
    _ = entry(name) { library throws(CKError) in
        guard let publicKey, length <= 1 << 16 else { throw CKError(CKR_ARGUMENTS_BAD) }
        isTrue = body(try library.token(slot), Array(UnsafeBufferPointer(start: publicKey, count: Int(length))))
    }
    return isTrue ? 1 : 0
}

@c(kms_loading_could_accept)
func couldAcceptPIN(pin: UnsafePointer<CChar>?) -> CK_BBOOL {
    var couldAccept = true
    _ = entry("could_accept") { library throws(CKError) in
        guard let pin else { throw CKError(CKR_ARGUMENTS_BAD) }
        let secret = Secret(UnsafeRawBufferPointer(start: pin, count: strlen(pin)))
        couldAccept = library.slots.contains { $0.token?.login.couldAccept(secret) == true }
    }
    return couldAccept ? 1 : 0
}

@c(kms_loading_get_placeholder)
func getPlaceholder(slot: CK_SLOT_ID, key: UnsafePointer<kms_key_load>?) -> CK_OBJECT_HANDLE {
    var handle = CK_OBJECT_HANDLE(CK_INVALID_HANDLE)
    _ = entry("get_placeholder") { library throws(CKError) in
        guard let key, case let load = try KeyLoader.Load(key.pointee), let publicKey = load.publicKey else {
            throw CKError(CKR_ARGUMENTS_BAD)
        }
        let token = try library.token(slot)
        handle =
            token.fallback?.placeholder(for: load.query, publicKey: publicKey, on: token)?.handle
            ?? handle
    }
    return handle
}

@c(kms_loading_is_fallback)
func isFallback(slot: CK_SLOT_ID) -> CK_BBOOL {
    var isFallback = false
    _ = entry("is_fallback") { library throws(CKError) in
        isFallback = library.slots.contains { $0.token?.fallback?.target.token.slotID == slot }
    }
    return isFallback ? 1 : 0
}

extension KeyLoader.Load {
    fileprivate init(_ load: kms_key_load) throws(CKError) {
        func bytes(_ address: UnsafePointer<CK_BYTE>?, _ length: CK_ULONG) throws(CKError) -> [UInt8]? {
            address == nil ? nil : try Input(raw: address, length).copy(atMost: 65_536, or: CKR_ARGUMENTS_BAD)
        }
        self.init(
            KeyQuery(label: load.label.map { String(cString: $0) }, storedID: try bytes(load.id, load.id_length)),
            publicKey: try bytes(load.public_key, load.public_key_length),
            wantsLatest: load.flags & CK_FLAGS(KMS_LOAD_LATEST) != 0)
    }
}
