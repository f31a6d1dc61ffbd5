"""The build script rebuilds the module whenever an input changes, and only then."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from processes import clean_environment, output_of, run
from services.nginx_source import nginx_source

pytestmark = pytest.mark.slow

# NGINX's own script takes seconds. This one passes on the same options, and records each build.
CONFIGURE = """
for option; do case $option in --with-*-opt=*) flags="$flags ${option#*=}" ;; esac; done
echo >>"$BUILDS"
mkdir objs
echo "modules:; ${CC:-cc} $flags -shared -Isrc/core -o objs/ngx_kms_pause_module.so kms-pause/*.c" >objs/Makefile
"""
SOURCE = """#include <nginx.h>
#include <openssl/opensslconf.h>
#ifndef MARK
#define MARK original
#endif
int MARK;
"""


class Project:
    """A copy of the script, with a tiny module and a mock of NGINX's sources."""

    def __init__(self, root: Path, directory: Path):
        self.directory = directory
        self.write("nginx/src/core/nginx.h", '#define NGINX_VERSION "1.2.3"\n')
        self.write("nginx/auto/configure", CONFIGURE)
        self.write("module/main.c", SOURCE)
        shutil.copy(root / "Sources/NginxModule/hardening.flags", directory / "module")
        self.script = shutil.copy(root / "Sources/NginxModule/build", directory / "module")

    def write(self, name: str, text: str) -> Path:
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def run(self, check: bool = True, **variables: str):
        defaults = {"NGINX_SRC": f"{self.directory}/nginx", "BUILDS": f"{self.directory}/builds"}
        return run(self.script, self.directory / "out", env=clean_environment(**defaults | variables), check=check)

    def symbols(self, **variables: str) -> list[str]:
        return output_of(run("nm", self.run(**variables).stdout.decode().strip())).split()

    def builds(self) -> int:
        return len((self.directory / "builds").read_text())


@pytest.fixture
def project(root, tmp_path):
    return Project(root, tmp_path / "with space")


@pytest.mark.parametrize(
    ("name", "value"),
    [("CFLAGS", "-DMARK=changed"), ("LDFLAGS", "-Wl,--defsym=changed=1"), ("CC", "cc -DMARK=changed")],
)
def test_other_options(project, name, value):
    assert "changed" not in project.symbols()
    assert "changed" in project.symbols(**{name: value})
    assert "changed" not in project.symbols()


def test_other_nginx_sources_of_the_same_version(project):
    other = shutil.copytree(project.directory / "nginx", project.directory / "fork")
    project.write("fork/src/core/nginx.h", '#define NGINX_VERSION "1.2.3"\n#define MARK changed\n')
    assert "original" in project.symbols()
    assert "changed" in project.symbols(NGINX_SRC=str(other))


def test_an_upgrade_of_openssl(project):
    for name in ("old", "new"):
        header = project.write("include/openssl/opensslconf.h", f"#define MARK {name}\n")
        assert name in project.symbols(CPATH=str(header.parents[1]))


def test_a_removed_source(project):
    extra = project.write("module/extra.c", "int extra;\n")
    assert "extra" in project.symbols()
    extra.unlink()
    assert "extra" not in project.symbols()


def test_a_failed_build_fails_again(project):
    project.run()
    project.write("module/main.c", "#error broken\n")
    for _ in range(2):
        result = project.run(check=False)
        assert (result.returncode, result.stdout) == (1, b"") and b"broken" in result.stderr


def test_concurrent_calls_share_one_build(project):
    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(lambda _: "original" in project.symbols(), range(4)))
    assert project.builds() == 1


@pytest.mark.parametrize("missing", ["auto/configure", "src/core/nginx.h"])
def test_incomplete_sources(project, missing):
    (project.directory / "nginx" / missing).unlink()
    result = project.run(check=False)
    assert result.returncode == 69 and "NGINX_SRC" in output_of(result)


@pytest.mark.soak
def test_the_layout_of_a_git_checkout(root, tmp_path):
    checkout = shutil.copytree(nginx_source(), tmp_path / "checkout")
    (checkout / "configure").rename(checkout / "auto/configure")
    environment = clean_environment(NGINX_SRC=str(checkout))
    module = run(root / "Sources/NginxModule/build", tmp_path, env=environment, timeout=300).stdout.decode().strip()
    assert "ngx_modules" in output_of(run("nm", "--dynamic", module))
