"""NGINX with a configuration that the test writes, with or without the NGINX module."""

import os
from pathlib import Path

from nginx import Nginx
from samples import for_this_user

# The body that `tls_client.visit` expects.
PAGE = "The private key of this page is in the KMS."


def server(port: int, key: Path | str, certificate: Path | str, more: str = "", listen: str = "") -> str:
    """A `server` block for `http`. `more` adds directives, and `listen` adds parameters of `listen`."""
    return f"""server {{
        listen 127.0.0.1:{port} ssl {listen};
        ssl_certificate {certificate};
        ssl_certificate_key {key};
        {more}
        location / {{ return 200 "{PAGE}"; }}
    }}
    """


def http(*blocks: str) -> str:
    return "http {\naccess_log off;\nssl_protocols TLSv1.2 TLSv1.3;\n" + "\n".join(blocks) + "}\n"


class CustomNginx(Nginx):
    """The configuration must listen on `port`. A `with` block starts and stops the server."""

    def __init__(self, directory: Path, environment: dict[str, str], module: Path | None, wrapper=None):
        super().__init__(directory, environment, wrapper)
        self.module = module

    def configure(self, text: str, workers: int = 1, events: str = "") -> "CustomNginx":
        """`text` has the directives of the main context, including `load_module` and blocks such as `http`."""
        self.worker_count = workers
        self.configuration.write_text(f"""
            {f"load_module {self.module};" if self.module else ""}
            pid {self._pid_file};
            error_log {self.directory}/error.log info;
            worker_processes {workers};
            {for_this_user(text, self.directory)}
            events {{ {events} }}
        """)
        return self

    def wrap(self, *command: str):
        """Runs NGINX under a command, such as `prlimit`."""
        self._wrapper = list(command)

    def send_signal(self, number: int):
        os.kill(self.master(), number)

    def __enter__(self) -> "CustomNginx":
        try:
            self.start()
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *_):
        self.stop()
