// SPDX-License-Identifier: Apache-2.0

extension OpenBao {
    static func grant(of keys: [GrantedKey], _ slot: Configuration.Slot) -> String {
        let path: OpenBaoPath = OpenBaoPath(slot[OpenBaoSettings.self])
        let rules: [String] = keys.map { key in
            "path \"\(path.inPolicy("keys/" + key.name))\" { capabilities = [\"read\"] }"
                + " path \"\(path.inPolicy("sign/" + key.name))\" { capabilities = [\"update\"] }"
        }
        return "Add this to the server's policy: " + rules.joined(separator: " ")
    }
}
