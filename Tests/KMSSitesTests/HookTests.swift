// SPDX-License-Identifier: Apache-2.0
import KMSNginx
import Testing

@Suite struct HookTests {
    @Test(arguments: [
        "systemctl try-reload-or-restart nginx", "systemctl reload nginx || true", "service nginx reload >/dev/null",
        "invoke-rc.d nginx reload", "sudo /usr/sbin/nginx -t && nginx -s reload > /dev/null 2>&1",
        "/etc/init.d/nginx reload", "systemctl -q stop nginx.service; sleep 1",
        "echo \"stopping $name\"; systemctl stop nginx",
    ])
    func aReloadIsHarmless(command: String) { #expect(Hook(command: command, place: "").onlyControls(["nginx"])) }

    @Test(arguments: [
        "/opt/mail/restart", "systemctl reload nginx postfix", "systemctl restart haproxy", "service reload nginx",
        "nginx -s reload; cp a b", "true > /etc/haproxy/site.pem", "nginx $(cp a b)", "nginx 'open",
        "docker exec web nginx -s reload", "echo a >/run/flag", "echo $(cp a b)", "echo a | mail root",
    ])
    func anythingElseIsALoss(command: String) { #expect(!Hook(command: command, place: "").onlyControls(["nginx"])) }

    @Test func theDescriptionHasNoArguments() {
        #expect(Hook(command: "TOKEN=a curl -u b:c host | tee d", place: "hook").description == "hook (curl, tee)")
    }
}
