// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSNginx
import Testing

@Suite struct ConfigurationEditorTests {
    private static let pieces = [
        "key a;", "key 'b c' ;", "key \"d\\\"\";", "s{", "}", " ", "\t", "\n", "\r\n", "# x;\n", "${v}", "\\", "'", "é",
        ";",
    ]

    /// Edits of random text change only their directives, and their inverses restore every byte.
    @Test func editsAreReversible() {
        var seed: UInt64 = 1
        for _ in 0..<2_000 {
            let original = (0..<16).flatMap { _ in
                seed = seed &* 6_364_136_223_846_793_005 &+ 1
                return Self.pieces[Int(seed >> 33) % Self.pieces.count].utf8
            }
            let before = NginxDirective.all(in: original, of: "f")
            let keys = before.filter { $0.words.count == 2 }
            var editor = ConfigurationEditor(["f": original])
            for key in keys {
                editor.insert("added;", before: key)
                editor.setArgument(of: key, to: NginxDirective.quoted("new \"; path\\"))
            }
            let after = NginxDirective.all(in: editor.result(for: "f"), of: "f")
            let expected = before.flatMap {
                $0.words.count == 2 ? [["added"], [$0.name, "new \"; path\\"]] : [$0.words]
            }
            #expect(after.map(\.words) == expected)
            var inverse = ConfigurationEditor(["f": editor.result(for: "f")])
            for directive in after where directive.words == ["added"] { inverse.remove(directive) }
            for (new, old) in zip(after.filter { $0.words.count == 2 }, keys) {
                inverse.setArgument(of: new, to: editor.argument(of: old))
            }
            #expect(inverse.result(for: "f") == original)
        }
    }
}
