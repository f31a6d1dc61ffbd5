"""Where each packager puts NGINX and OpenSSL. The files are written after those packages, and are no copies."""

from dataclasses import dataclass

UNIT = """[Service]
Type=forking
PIDFile=/run/nginx.pid
ExecStartPre=/usr/sbin/nginx -t
ExecStart=/usr/sbin/nginx
ExecReload=/usr/sbin/nginx -s reload
[Install]
WantedBy=multi-user.target
"""
UPGRADE = """#!/bin/bash -e
nginx -t
old=$(cat /run/nginx.pid)
kill -USR2 $old
timeout 60 sh -c 'until [ -s /run/nginx.pid.oldbin ] && [ -s /run/nginx.pid ]; do sleep 0.1; done'
kill -QUIT $old
timeout 60 sh -c 'while [ -e /run/nginx.pid.oldbin ]; do sleep 0.1; done'
"""
INIT_INFO = "### BEGIN INIT INFO\n# Provides: nginx\n# Default-Start: 2 3 4 5\n### END INIT INFO\n"
RED_HAT_OPENSSL = """openssl_conf = openssl_init
config_diagnostics = 1
[openssl_init]
providers = provider_sect
ssl_conf = ssl_module
[provider_sect]
default = default_sect
[default_sect]
activate = 1
[ssl_module]
system_default = crypto_policy
[crypto_policy]
CipherString = DEFAULT:@SECLEVEL=2
MinProtocol = TLSv1.2
[req]
distinguished_name = names
[names]
"""


def nginx_conf(main: str) -> str:
    return f"""user nginx;
worker_processes 1;
error_log /var/log/nginx/error.log notice;
{main}
events {{}}
http {{
    ssl_protocols TLSv1.2 TLSv1.3;
    server_names_hash_bucket_size 128;
    include /etc/nginx/conf.d/*.conf;
}}
"""


@dataclass(frozen=True)
class Layout:
    # The kind of our packages.
    packages: str
    prefix: str
    modules: str
    openssl_folder: str
    libraries: str
    files: dict[str, str]
    setup: str
    # The package's command for a restart without downtime.
    upgrade: str

    @property
    def configure_options(self) -> list[str]:
        return [
            f"--prefix={self.prefix}",
            f"--modules-path={self.modules}",
            "--conf-path=/etc/nginx/nginx.conf",
            "--pid-path=/run/nginx.pid",
            "--http-log-path=/var/log/nginx/access.log",
            "--http-client-body-temp-path=/var/lib/nginx/body",
        ]


# Ubuntu has Debian's configuration, unit and init script.
UBUNTU = Layout(
    packages="deb",
    prefix="/usr/share/nginx",
    modules="/usr/lib/nginx/modules",
    openssl_folder="/usr/lib/ssl",
    libraries="/usr/lib/$HOSTTYPE-linux-gnu",
    files={},
    setup="dpkg-deb --fsys-tarfile /var/cache/apt/archives/nginx-common_*.deb | tar -C / --keep-directory-symlink -x",
    upgrade="service nginx upgrade",
)
RED_HAT = Layout(
    packages="rpm",
    prefix="/usr/share/nginx",
    modules="/usr/lib64/nginx/modules",
    openssl_folder="/etc/pki/tls",
    libraries="/usr/lib64",
    files={
        "/etc/nginx/nginx.conf": nginx_conf("pid /run/nginx.pid;\ninclude /usr/share/nginx/modules/*.conf;"),
        "/etc/pki/tls/openssl.cnf": RED_HAT_OPENSSL,
        "/usr/bin/nginx-upgrade": UPGRADE,
        "/usr/lib/systemd/system/nginx.service": UNIT,
    },
    setup="useradd --system nginx",
    upgrade="nginx-upgrade",
)
NGINX_ORG = Layout(
    packages="deb",
    prefix="/etc/nginx",
    modules="/usr/lib/nginx/modules",
    openssl_folder="/usr/lib/ssl",
    libraries="/usr/lib/$HOSTTYPE-linux-gnu",
    files={
        "/etc/nginx/nginx.conf": "\n" + nginx_conf("pid /var/run/nginx.pid;"),
        "/etc/init.d/nginx": UPGRADE + INIT_INFO,
        "/usr/lib/systemd/system/nginx.service": UNIT,
    },
    setup="useradd --system nginx; ln -s /usr/lib/nginx/modules /etc/nginx/modules",
    upgrade="service nginx upgrade",
)
