internal import CPKCS11
internal import CTaskScheduler
internal import Glibc
internal import KMSSupport

// The interface of Include/kms_tasks.h.

/// As `functionList`: constant, lent out for ever.
private nonisolated(unsafe) var tasks = kms_tasks(
    version: CK_VERSION(major: 1, minor: 4), begin: beginTask, prepare: prepareTasks, begin_nice: beginNiceTask,
    cancel: cancelTask, hold: holdTasks, begin_in_slot: beginTaskInSlot, keep_ready: keepSlotsReady,
    note_handshake: noteHandshake)

extension FunctionTables {
    static var tasks: UnsafeMutablePointer<kms_tasks> { withUnsafeMutablePointer(to: &Cryptoki.tasks) { $0 } }
}

/// Not in the frame of the C_* functions: the caller may have little stack.
@c(kms_tasks_begin)
func beginTask(
    work: (@convention(c) (UnsafeMutableRawPointer?) -> Void)?, argument: UnsafeMutableRawPointer?
) -> CK_RV {
    beginNiceTask(work: work, argument: argument, niceness: 0)
}

@c(kms_tasks_begin_nice)
func beginNiceTask(
    work: (@convention(c) (UnsafeMutableRawPointer?) -> Void)?, argument: UnsafeMutableRawPointer?, niceness: CK_ULONG
) -> CK_RV {
    beginTaskInSlot(work: work, argument: argument, niceness: niceness, slot: 0)
}

/// Slots beyond the number of lanes share them.
@c(kms_tasks_begin_in_slot)
func beginTaskInSlot(
    work: (@convention(c) (UnsafeMutableRawPointer?) -> Void)?, argument: UnsafeMutableRawPointer?, niceness: CK_ULONG,
    slot: CK_SLOT_ID
) -> CK_RV {
    guard let work else { return CKR_ARGUMENTS_BAD }
    let lane: UInt32 = UInt32(slot % CK_SLOT_ID(TASK_BACKGROUND_LANE))
    switch task_begin(work, argument, lane, UInt32(clamping: niceness), reportRefusedThread) {
    case 0: return CKR_OK
    case EAGAIN: return CKR_KMS_TOO_MANY_TASKS
    default: return CKR_HOST_MEMORY
    }
}

@c(kms_tasks_keep_ready)
func keepSlotsReady() {
    _ = entry("keep_ready") { library in
        for case let token? in library.slots.map(\.token) where token.keyLoader.hasLoadedKeys {
            token.keepReady(isFirstSignature: false)
        }
    }
}

@c(kms_tasks_note_handshake)
func noteHandshake() { task_note_handshake() }

@c(kms_tasks_cancel)
func cancelTask(argument: UnsafeMutableRawPointer?) -> CK_BBOOL { task_cancel(argument) ? 1 : 0 }

@c(kms_tasks_hold)
func holdTasks(holds: CK_BBOOL) { task_hold(holds != 0) }

@c(kms_tasks_prepare)
func prepareTasks() -> CK_RV { task_prepare() ? CKR_OK : CKR_FUNCTION_FAILED }

@c(kms_tasks_refused)
func reportRefusedThread() {
    Log.warning(
        "this program does not allow new threads, so each signature blocks it until the KMS responds; HAProxy needs"
            + " `thread = early` in its openssl.cnf")
}
