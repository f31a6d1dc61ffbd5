// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSModel

/// A change that stops a key, or undoes that.
package enum KeyChange: Equatable {
    case disable, enable
    /// Erases the key as soon as the KMS allows.
    case delete
    case softDelete
    case restore(newName: String?)
    case revoke(isCompromised: Bool)
    case scheduleDeletion(seconds: Int64)

    package var stopsKey: Bool {
        switch self {
        case .enable, .restore: false
        case .disable, .delete, .softDelete, .scheduleDeletion, .revoke: true
        }
    }

    var appliesToDeletedKeys: Bool {
        guard case .restore = self else { return self == .delete }
        return true
    }

    /// Whether the change would have an effect on this version.
    func alters(_ key: Sobject) -> Bool {
        switch self {
        case .disable: key.enabled && key.state != .destroyed
        case .enable: !key.enabled && key.state != .destroyed
        case .delete, .softDelete, .scheduleDeletion: true
        case .restore: key.scheduledDeletion != nil
        case .revoke(let isCompromised):
            key.state != .compromised && key.state != .destroyed && (isCompromised || key.state != .deactivated)
        }
    }

    /// Whether the operator must learn that the change leaves out this related key.
    func misses(_ key: Sobject) -> Bool {
        guard stopsKey else { return self == .enable ? !key.enabled : alters(key) }
        var key = key
        // A disabled version can be enabled again, which a revocation is meant to prevent.
        if case .revoke = self { key.enabled = true }
        return key.isSecret && (key.isUsable || key.enabled && key.state == .preActive)
    }
}

/// A key or one of its versions.
package struct KeyTarget {
    package var id: String
    package var name: String
    /// Whether the change has an effect on it, as far as the KMS tells.
    package var isAltered: Bool
    /// As the plan has read it, if the KMS changes single objects.
    private(set) var object: Sobject?

    package init(id: String, name: String, isAltered: Bool = true) {
        self.id = id
        self.name = name
        self.isAltered = isAltered
    }

    init(_ object: Sobject, for change: KeyChange) {
        self.init(id: object.keyID.text, name: object.name ?? object.keyID.text, isAltered: change.alters(object))
        self.object = object
    }

    /// Whether kmsd only keeps it for a restore.
    package var isDeleted: Bool { object?.isDeleted == true }

    package var label: String { id == name ? id : "\(name) (\(id))" }
}

/// A key that a change has left out.
package struct RemainingKey: Encodable {
    package enum Relation: String, Encodable {
        case version, copy
        /// No link leads to it, but its name or a broken link fits.
        case possibleVersion = "possible_version"
        /// A link leads to it, but the caller cannot read it.
        case unknown
    }

    package var kid: String
    package var name: String?
    package var relation: Relation
    package var enabled: Bool?

    package var label: String { KeyTarget(id: kid, name: name ?? kid).label }
}

/// What a change does to one key and its versions.
package struct KeyChangePlan {
    package var targets: [KeyTarget]
    package var remaining: [RemainingKey] = []

    package init(targets: [KeyTarget], remaining: [RemainingKey] = []) {
        self.targets = targets
        self.remaining = remaining
    }
}

package struct KeyChangeResult {
    /// The changed targets, with their new state if the KMS returns it.
    package var changed: [(target: KeyTarget, object: Sobject?)] = []
    package var failed: [(target: KeyTarget, failure: CommandFailure)] = []
    /// The plan's remaining keys, and the targets that failed.
    package var remaining: [RemainingKey]
}

extension KeyManager {
    /// Continues after a refusal, because in an incident every stopped version matters.
    package func apply(_ change: KeyChange, following plan: KeyChangePlan) throws -> KeyChangeResult {
        var result = KeyChangeResult(remaining: plan.remaining)
        for target in plan.targets {
            do {
                if let last = result.failed.last?.failure, last.endsRun { throw last }
                result.changed.append((target, try apply(change, to: target)))
            } catch let failure as CommandFailure {
                result.failed.append((target, failure))
                result.remaining.append(RemainingKey(kid: target.id, name: target.name, relation: .version))
            }
        }
        return result
    }
}
