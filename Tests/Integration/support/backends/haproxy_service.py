# SPDX-License-Identifier: Apache-2.0
"""HAProxy without systemd, beside the NGINX of a `Host`."""

import json
import signal

from processes import Service, free_port, is_listening, output_of, run, wait_until

CONFIGURATION = """defaults
    mode http
    timeout client 30s
frontend www
    bind 127.0.0.1:{port} ssl crt {file}{more}
    http-request return status 204
"""


class HAProxy:
    def __init__(self, web):
        self.web, self.port, self.pid = web, free_port(), web.folder / "haproxy.pid"
        self.configuration, self.process = web.folder / "haproxy.cfg", None

    def start(self, file, variables=(), more=""):
        """`more` continues the bind line."""
        self.configuration.write_text(CONFIGURATION.format(port=self.port, file=file, more=more))
        self.run(variables)

    def run(self, variables):
        environment = self.web.env | dict(variable.split("=", 1) for variable in variables)
        command = ["haproxy", "-W", "-db", "-p", self.pid, "-f", self.configuration]
        self.process = Service(command, environment, self.web.folder / "haproxy.log")
        self.process.start()
        wait_until(lambda: is_listening(self.port), "HAProxy's start")

    def stop(self):
        if self.process:
            self.process.stop(signal.SIGTERM)
        self.process = None


def kmsctl(web, *arguments, code: int = 0) -> str:
    result = run(web.binaries.kmsctl, *arguments, "--nginx-conf", web.nginx.configuration, env=web.env, check=False)
    assert result.returncode == code, output_of(result)
    return result.stdout.decode() if "--json" in arguments else output_of(result)


def state(web, code: int = 0) -> str:
    (row,) = json.loads(kmsctl(web, "service", "list", "--json", code=code))
    return row["state"]
