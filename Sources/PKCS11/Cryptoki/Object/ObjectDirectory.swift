internal import CPKCS11
internal import KMSBackend
internal import KMSClient
internal import KMSSupport

/// The objects that are known of a token, and how old that knowledge is. All times are nanoseconds of a monotonic clock.
struct ObjectDirectory: Sendable {
    private var objects: ObjectTable = ObjectTable()
    /// What the KMS no longer names by the label or id that it had: gone, or renamed as a key is that was rotated. Hosts
    /// go on with its handle; if it is gone, the KMS says so.
    private var unnamed: [CK_OBJECT_HANDLE: Object] = [:]
    private(set) var formerLabels = FormerLabels()
    /// When everything was asked for, and when all of it was here; nil: never, or no longer believed.
    private var listed: (asked: UInt64, answered: UInt64)?
    /// When the KMS was asked for single labels and ids.
    private var askedAt: [SearchScope: UInt64] = [:]
    /// When a host last searched without label and id.
    private var searchedAt: UInt64?
    /// When the KMS could not be asked.
    private var missedAt: UInt64?
    /// When objects were made, changed or removed here: newer than what a listing that began before says.
    private var changedAt: [KeyID: UInt64] = [:]
    /// Whether `objects` once was everything: good enough when the KMS is away.
    private var isComplete = false
    /// Goes up with each invalidation: what was asked before is old when it arrives.
    private(set) var epoch: UInt64 = 0

    subscript(handle: CK_OBJECT_HANDLE) -> Object? { objects[handle] ?? unnamed[handle] }

    var all: [Object] { objects.all }

    var count: Int { objects.count }

    func hasIndex(for template: Template) -> Bool { objects.hasIndex(for: template) }

    mutating func matching(_ template: Template) -> [Object] { objects.matching(template) }

    /// Whether a search for this label or ID finds an object.
    mutating func has(_ scope: SearchScope) -> Bool { named(by: scope).contains(where: scope.covers) }

    private mutating func named(by scope: SearchScope) -> [Object] {
        switch scope {
        case .label(let label): objects.matching(Template([CKA_LABEL: Array(label.utf8)]))
        case .id(let id, _): objects.matching(Template([CKA_ID: id]))
        case .everything, .nothing: []
        }
    }

    // MARK: What is believed

    /// Whether the KMS need not be asked.
    mutating func answers(_ scope: SearchScope, _ rules: CacheRules, now: UInt64) -> Bool {
        func isFresh(_ time: UInt64?, _ limit: UInt64) -> Bool { time.map { now &- $0 < limit } ?? false }
        // A long list takes its time, and must not be too old when it is here.
        let wasListed = isFresh(listed?.answered, rules.lifetime)
        switch scope {
        case .nothing: return true
        case .everything:
            // A host that has not searched for a while and does so without naming anything starts, or reads its
            // configuration again: what was made for that must be there.
            return wasListed && isFresh(max(listed?.answered ?? 0, searchedAt ?? 0), rules.pause)
        case .label, .id:
            if has(scope) { return wasListed || isFresh(askedAt[scope], rules.lifetime) }
            let wasMissing = isFresh(askedAt[scope], rules.negative)
            // Only a list of everything tells that no object has an id: most ids follow from public keys.
            if case .id = scope, !wasListed { return false }
            if case .label(let label) = scope, !rules.keys.lists(label: label) { return wasMissing }
            return wasMissing || isFresh(listed?.asked, rules.negative)
        }
    }

    /// Like `answers`, for a name that the setting `keys` lacks. A listing says nothing about it.
    mutating func answers(unlisted scope: SearchScope, _ rules: CacheRules, now: UInt64) -> Bool {
        let limit: UInt64 = has(scope) ? rules.lifetime : rules.negative
        return askedAt[scope].map { now &- $0 < limit } ?? false
    }

    /// True if the KMS was unreachable less than `negative` ago, and older answers cover the search.
    mutating func standsIn(for scope: SearchScope, _ rules: CacheRules, now: UInt64) -> Bool {
        guard let missedAt, now &- missedAt < rules.negative else { return false }
        return knows(scope)
    }

    /// Whether the KMS has answered this search since the last invalidation.
    func wasConfirmed(_ scope: SearchScope) -> Bool { listed != nil || askedAt[scope] != nil }

    /// Whether there once was an answer.
    mutating func knows(_ scope: SearchScope) -> Bool { isComplete || has(scope) }

    mutating func noteSearch(_ scope: SearchScope, now: UInt64) { if scope == .everything { searchedAt = now } }

    mutating func noteMiss(now: UInt64) { missedAt = now }

    /// Handles that hosts hold stay good until the KMS's answer says otherwise.
    mutating func invalidate() {
        epoch &+= 1
        listed = nil
        askedAt = [:]
    }

    // MARK: What the KMS says

    /// Takes over what the KMS answered.
    ///
    /// - Parameter keepsAll: also keeps the keys with other labels, such as a key's earlier versions.
    mutating func merge(
        _ answer: [Object], for scope: SearchScope, askedAt time: UInt64, now: UInt64, epoch: UInt64, rules: CacheRules,
        keepsAll: Bool = false
    ) {
        missedAt = nil
        // The answer may be older than what this process changed meanwhile, and a KMS may take a moment to forget.
        changedAt = changedAt.filter { time < $0.value &+ rules.settling }
        // A backend may ignore what it was asked for, or be less strict about it; and what has the label may have another
        // face with another one.
        var answered = answer
        let old: [Object]
        if scope == .everything {
            old = objects.all
            objects.keep { changedAt[$0.keyID] != nil }
        } else {
            let keys = Set(answer.lazy.filter { keepsAll || scope.mayList($0) }.map(\.keyID))
            answered.removeAll { !keys.contains($0.keyID) }
            let others = named(by: scope).filter { scope.wouldList($0) && !keys.contains($0.keyID) }
            old = (others + keys.flatMap { objects.faces(of: $0) }).filter { changedAt[$0.keyID] == nil }
            for object in old { objects.remove(object.handle) }
        }
        for object in answered where changedAt[object.keyID] == nil { objects.append(object) }
        let missing = retire(old)
        if scope == .everything {
            isComplete = true
            unnamed = unnamed.filter { objects[$0.key] == nil && rules.keys.mayOmit(label: $0.value.label) }
            keepHandles(of: missing.filter { rules.keys.mayOmit(label: $0.label) })
        } else {
            let keys = Set(answered.lazy.map(\.keyID))
            keepHandles(of: missing.filter { !keys.contains($0.keyID) })
        }
        guard epoch == self.epoch else { return }
        if scope == .everything {
            listed = (time, now)
            askedAt = [:]
        } else {
            // What hosts make up must not fill the memory.
            if askedAt.count >= 10_000 { askedAt = [:] }
            askedAt[scope] = time
        }
    }

    /// Remembers those of `old` that are gone or have another label now.
    ///
    /// - Returns: those that are gone.
    private mutating func retire(_ old: [Object]) -> [Object] {
        var missing: [Object] = []
        for object in old {
            let current = objects[object.handle]
            guard current !== object, current?.label != object.label else { continue }
            formerLabels.add(object)
            if current == nil { missing.append(object) }
        }
        return missing
    }

    mutating func keepHandles(of objects: [Object]) {
        // Somebody who renames all day must not fill the memory.
        if unnamed.count + objects.count > 1_000 { unnamed = [:] }
        for object in objects { unnamed[object.handle] = object }
    }

    /// The faces of a security object that was made or changed just now.
    mutating func replace(_ key: KeyID, by faces: [Object], now: UInt64) {
        for old in objects.faces(of: key) { objects.remove(old.handle) }
        unnamed = unnamed.filter { $0.value.keyID != key }
        changedAt[key] = now
        for face in faces {
            objects.append(face)
            askedAt[.label(face.label)] = nil
            askedAt[.id(face.attributes.value(CKA_ID) ?? [], face.objectClass)] = nil
        }
    }
}

/// How long what the KMS said is believed, in nanoseconds.
struct CacheRules: Sendable {
    /// `cache_ttl`.
    let lifetime: UInt64
    /// What was not there, and that the KMS is away: at most 5 s.
    let negative: UInt64
    /// Searches without label and id are answered from memory while they come at least this often: 2 s.
    let pause: UInt64
    /// A KMS may take so long to show what it was told: 2 s.
    let settling: UInt64 = 2_000_000_000
    /// Knows what a listing proves.
    let keys: SlotKeys

    init(seconds: Int, keys: SlotKeys) {
        self.keys = keys
        lifetime = UInt64(clamping: seconds) &* 1_000_000_000
        negative = min(5_000_000_000, lifetime / 2)
        pause = min(2_000_000_000, lifetime)
    }
}
