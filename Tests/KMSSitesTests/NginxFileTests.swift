// SPDX-License-Identifier: Apache-2.0
import KMSNginx
import Testing

@Suite struct NginxFileTests {
    private func parse(_ text: String) -> NginxFile { NginxFile(Array(text.utf8), path: "f") }

    @Test(arguments: [
        #"ngx.say("id: ", 1)"#, "local t = {a = 1}", "return #t", #"x = "}" .. '{' .. "\"}" .. "\\""#, "-- it's }\n",
        "--[[ }\n ]]", "--[==[ ]] } ]=] ]==]", "x = [[\n } -- ]]", "x = t[u[1]]", "---[[ }\n", "x = 1 - -1",
        "x = \"a\\\n b\"\n", "x = '--' y = {'[['}",
    ])
    func aLuaBlockIsOneDirective(body: String) {
        let file = parse("set_by_lua_block $x {\(body)} next 1;")
        #expect(file.directives.map(\.words) == [["set_by_lua_block", "$x"], ["next", "1"]])
        #expect(file.fault == nil)
    }

    @Test(arguments: [
        (#"a "b;}" 'c\'' d#e f};"#, ["a", "b;}", "c'", "d#e", "f}"]),
        (#"a ${b}c \; "\t\.";"#, ["a", "${b}c", #"\;"#, "\t\\."]),
        (#"a b\${}"#, ["a", #"b\$"#]),
        ("if ($a = \"\"){}", ["if", "($a", "=", "", ")"]),
        ("a # b;\r\n c;", ["a", "c"]),
    ])
    func words(text: String, expected: [String]) {
        #expect(parse(text).directives.first?.words == expected)
        #expect(parse(text).fault == nil)
    }

    @Test(arguments: [
        ("a;\nb 'c;\n", "line 2 opens a quote that is not closed"),
        ("a \"b\\", "line 1 opens a quote that is not closed"),
        ("a \"b;\nc \"d\";", "line 1 opens a quote that ends inside a word"),
        ("a {\n b {\n }\n", "line 1 opens a block that is not closed"),
        ("\nmap $a $b {\n c d;\n", "line 2 opens a block that is not closed"),
        ("a {}\n\n}", "line 3 closes a block that is not open"),
        ("a {\n b\n c }", "line 2 starts a directive that has no semicolon"),
        ("a;\nb", "line 2 starts a directive that has no semicolon"),
        ("a;;", "line 1 has a semicolon without a directive"),
        ("a; {}", "line 1 has a block without a name"),
        ("\ninit_by_lua_block { x = {}\n", "line 2 opens a Lua block that is not closed"),
        ("init_by_lua_block { [=[ ]] }", "line 1 opens a Lua block that is not closed"),
    ])
    func faults(text: String, expected: String) { #expect(parse(text).fault == expected) }

    @Test(arguments: ["map $a $b", "geo $b", "types", "split_clients $a $b", "charset_map a b"])
    func entriesAreNoDirectives(table: String) {
        let file = parse("\(table) { pid a; ssl_certificate_key '}'; include b; } pid c;")
        #expect(file.directives.dropFirst().map(\.words) == [["include", "b"], [], ["pid", "c"]])
    }
}
