"""A minimal NGINX, compiled from Debian's source package. Sources and builds are cached in .build/nginx-source."""

import fcntl
import hashlib
import os
import platform
import shutil
import tempfile
from collections.abc import Callable
from pathlib import Path

from pages import ROOT
from processes import run

CACHE = ROOT / ".build/nginx-source"
# `rewrite` stays, because it provides `return`.
UNUSED_MODULES = """access auth_basic autoindex browser charset empty_gif fastcgi geo grpc gzip limit_conn limit_req map
    memcached mirror proxy referer scgi split_clients ssi upstream_hash upstream_ip_hash upstream_keepalive
    upstream_least_conn upstream_random upstream_zone userid uwsgi"""
OPTIONS = [
    "--with-compat",
    "--with-http_ssl_module",
    "--error-log-path=stderr",
    *(f"--without-http_{name}_module" for name in UNUSED_MODULES.split()),
]


def _cached(folder: Path, create: Callable[[Path], Path]) -> Path:
    """`create` works in an empty directory, and returns the subdirectory that becomes `folder`."""
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            with tempfile.TemporaryDirectory(dir=CACHE) as work:
                create(Path(work)).rename(folder)
    return folder


def nginx_source(suite: str = "trixie") -> Path:
    """It can serve as NGINX_SRC."""
    return debian_source("nginx", suite)


def debian_source(package: str, suite: str) -> Path:
    """A package's source tree in a Debian release, from this machine's mirror."""

    def download(work: Path) -> Path:
        release = platform.freedesktop_os_release()["VERSION_CODENAME"]
        query = ("--format", "$(REPO_URI)", "Origin: Debian", f"Codename: {release}")
        mirrors = run("apt-get", "indextargets", *query).stdout.decode().split()
        assert mirrors, "apt knows no Debian mirror: run `apt-get update`."
        keys = "/usr/share/keyrings/debian-archive-keyring.gpg"
        (work / "sources.list").write_text(f"deb-src [signed-by={keys}] {mirrors[0]} {suite} main\n")
        (work / "lists").mkdir()
        paths = (f"Etc::SourceList={work}/sources.list", "Etc::SourceParts=-", f"State::Lists={work}/lists")
        apt = ["apt-get", f"-oDir::Cache={work}", *(f"-oDir::{path}" for path in paths)]
        for command in (["update", "--error-on=any"], ["source", package]):
            run(*apt, *command, env=dict(os.environ), cwd=work, timeout=300)
        (source,) = work.glob(f"{package}-*")
        return source

    return _cached(CACHE / f"{package}-{suite}", download)


def build_libcurl(openssl: Path) -> Path:
    """Returns the folder of a libcurl.so.4 that uses this OpenSSL. No distribution has one for OpenSSL 4 yet."""

    def build(work: Path) -> Path:
        tree = shutil.copytree(debian_source("curl", "testing"), work / "source")
        features = ("-DHTTP_ONLY=ON", "-DCURL_USE_LIBPSL=OFF", "-DCURL_USE_LIBSSH2=OFF", "-DBUILD_CURL_EXE=OFF")
        run("cmake", "-B", "build", f"-DOPENSSL_ROOT_DIR={openssl}", *features, cwd=tree, timeout=300)
        run("cmake", "--build", "build", "--target", "libcurl_shared", f"-j{os.cpu_count()}", cwd=tree, timeout=600)
        (work / "lib").mkdir()
        shutil.copy(tree / "build/lib/libcurl.so.4", work / "lib")
        return work / "lib"

    return _cached(CACHE / f"libcurl-{openssl.name}", build)


def _port_to_openssl4(tree: Path):
    """NGINX 1.26 reads two fields of ASN1_INTEGER, which is opaque in OpenSSL 4."""
    file = tree / "src/event/ngx_event_openssl_stapling.c"
    text = file.read_text().replace("serial->length", "ASN1_STRING_length(serial)")
    file.write_text(text.replace("serial->data", "ASN1_STRING_get0_data(serial)"))


def build_nginx(
    *options: str, suite: str = "trixie", static_module: Path | None = None, needs: tuple[str, ...] = ()
) -> Path:
    """Returns a program named `nginx`: put its folder first in PATH. `options` are added to those of `configure`.

    `needs` names modules of UNUSED_MODULES that it gets after all.
    """
    usual = [option for option in OPTIONS if option not in (f"--without-http_{name}_module" for name in needs)]
    source = nginx_source(suite)
    module_files = sorted(static_module.iterdir()) if static_module else []
    inputs = [platform.freedesktop_os_release(), usual, options, [file.read_bytes() for file in module_files]]
    prefix = CACHE / f"{suite}-{hashlib.sha256(repr(inputs).encode()).hexdigest()[:16]}"

    def build(work: Path) -> Path:
        tree = shutil.copytree(source, work / "source")
        _port_to_openssl4(tree)
        configure = ["sh", "configure", f"--prefix={prefix}", *usual, *options]
        if static_module:
            shutil.copytree(static_module, tree / "added")
            configure.append("--add-module=added")
        run("env", "CFLAGS=-O0 -pipe", *configure, cwd=tree, timeout=300)
        run("make", f"-j{os.cpu_count()}", "-f", "objs/Makefile", "binary", cwd=tree, timeout=600)
        (work / "prefix/logs").mkdir(parents=True)
        shutil.copy(tree / "objs/nginx", work / "prefix")
        return work / "prefix"

    return _cached(prefix, build) / "nginx"
