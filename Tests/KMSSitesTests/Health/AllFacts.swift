// SPDX-License-Identifier: Apache-2.0
import KMSFleet
import KMSHealth
import KMSNginx

/// The facts of a machine and of its NGINX.
@dynamicMemberLookup
struct AllFacts {
    private var machine = MachineFacts()
    private var nginx = NginxFacts()

    subscript<Value>(dynamicMember path: WritableKeyPath<MachineFacts, Value>) -> Value {
        get { machine[keyPath: path] }
        set { machine[keyPath: path] = newValue }
    }

    subscript<Value>(dynamicMember path: WritableKeyPath<NginxFacts, Value>) -> Value {
        get { nginx[keyPath: path] }
        set { nginx[keyPath: path] = newValue }
    }

    func findings(at now: Int64) -> [Finding] {
        var all = machine
        all.servers += nginx.findings(at: now)
        return MachineRules.findings(all, at: now)
    }
}
