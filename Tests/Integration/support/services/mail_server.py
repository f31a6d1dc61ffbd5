"""Debian's Postfix and Dovecot."""

import os

from processes import run


def install_mail_server(reader, folder):
    """Only the test's machine gets the packages, because Postfix would replace this one's mail system."""
    packages = ("postfix", "dovecot-imapd", "ssl-cert")
    download = ("--download-only", "--reinstall", "--no-install-recommends", "-o", f"Dir::Cache::archives={folder}")
    run("apt-get", "install", "--yes", "-o", "Debug::NoLocking=1", *download, *packages, env=os.environ)
    for package in folder.glob("*.deb"):
        reader.machine.write(f"/root/mail/{package.name}", package.read_bytes())
    # Postfix and Dovecot enable TLS only if they find this certificate.
    reader.shell("dpkg --install mail/ssl-cert*; make-ssl-cert generate-default-snakeoil --force-overwrite")
    reader.shell("rm -rf /etc/postfix; dpkg --install mail/*.deb", DEBIAN_FRONTEND="noninteractive")
    reader.shell("systemctl daemon-reload; systemctl restart postfix postfix@- dovecot")
