// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSSupport

/// The frame of the functions that use, create or change an object. It logs each refusal, because programs show only a
/// return value.
func operationEntry(
    _ name: StaticString, _ handle: CK_SESSION_HANDLE, _ kind: Refusal.Kind, mechanism: CK_MECHANISM_PTR? = nil,
    key: CK_OBJECT_HANDLE? = nil, _ body: (Session) throws(CKError) -> Void
) -> CK_RV {
    entry(name) { library throws(CKError) in
        let session = try library.session(handle)
        do throws(CKError) {
            try body(session)
        } catch {
            let type = mechanism.map { UnsafeRawPointer($0).loadUnaligned(as: CK_MECHANISM_TYPE.self) }
            let refusal = Refusal(error, kind, mechanism: type)
            if kind == .sign, error.isLogged || refusal != nil {
                (try? library.slot(session.slotID))?.counters.count(.signErrors)
            }
            guard !error.isLogged, let refusal else { throw error }
            let label = key.flatMap { try? session.token.object($0).title }
            let line = "\(name)\(label.map { " with key \"\($0)\"" } ?? ""): \(refusal.text)"
            if refusal.mayBeProbe { session.token.notices.probe(line) } else { Log.error(line) }
            throw error
        }
    }
}
