# SPDX-License-Identifier: Apache-2.0
"""The steps that turn a tag's builds into a draft release, with small mocks of `.build/dist` and of `gh`."""

import io
import re
import tarfile

import pytest
import yaml

from pages import ROOT, anchors
from processes import clean_environment, output_of, run

WORKFLOW = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())
PACKAGING = ROOT / "pkcs11-conf/packaging"
VERSION = "1.2.3+20270101000000.0123abcd"
TREE = "https://github.example/owner/name/blob/1.2.3/"


def make_dist(folder, architecture):
    """The module's content is its architecture."""
    (folder / "common").mkdir(parents=True)
    for name in (f"common/meta-kms-nginx_{VERSION}_all.deb", f"kms-pkcs11-{VERSION}-1.{architecture}.rpm"):
        (folder / name).write_text(architecture)
    name = f"kms-pkcs11-{VERSION}-{architecture}"
    with tarfile.open(folder / f"{name}.tar.gz", "w:gz") as tarball:
        module = tarfile.TarInfo(f"{name}/files/usr/lib/kms-pkcs11/kms_pkcs11.so")
        module.size = len(architecture)
        tarball.addfile(module, io.BytesIO(architecture.encode()))
    run(PACKAGING / "checksums", folder)


@pytest.fixture
def workspace(tmp_path):
    """The job's folder after its checkout and its download."""
    (tmp_path / "pkcs11-conf").mkdir()
    for script in PACKAGING.glob("release-*"):
        wrapper = tmp_path / script.relative_to(ROOT)
        wrapper.parent.mkdir(exist_ok=True)
        wrapper.write_text(f'#!/bin/sh\nexec "{script}" "$@"\n')
        wrapper.chmod(0o755)
    make_dist(tmp_path / "dist/kms-pkcs11-X64", "x86_64")
    make_dist(tmp_path / "dist/kms-pkcs11-ARM64", "aarch64")
    return tmp_path


def run_job(workspace, tag="1.2.3", check=True):
    steps = [step["run"] for step in WORKFLOW["jobs"]["draft"]["steps"] if "run" in step]
    variables = {"GITHUB_SERVER_URL": "https://github.example", "GITHUB_REPOSITORY": "owner/name"}
    environment = clean_environment(GITHUB_REF_NAME=tag, LC_ALL="C", **variables)
    script = "\n".join(['gh() { echo gh "$@"; }', *steps])
    return run("bash", "-ec", script, cwd=workspace, env=environment, check=check)


def test_the_draft_has_packages_module_and_checksums_for_each_architecture(workspace):
    command = output_of(run_job(workspace)).split()
    assets = workspace / "assets"
    assert command[:5] == ["gh", "release", "create", "1.2.3", "--draft"]
    checked = re.findall(r"(?m)^(.+): OK$", output_of(run("sha256sum", "--check", "SHA256SUMS", cwd=assets)))
    assert len(checked) == 4 and command[-5:] == [f"assets/{name}" for name in sorted(["SHA256SUMS", *checked])]
    for architecture in ("x86_64", "aarch64"):
        assert (assets / f"kms_pkcs11-1.2.3-{architecture}.so").read_text() == architecture
        packages = f"kms-packages-1.2.3-{architecture}"
        run("tar", "-xf", assets / f"{packages}.tar.gz", cwd=workspace)
        run("sha256sum", "--check", "SHA256SUMS", cwd=workspace / packages)
        assert next((workspace / packages).glob("common/*.deb")).read_text() == architecture


def test_the_notes_have_the_upgrade_steps_with_working_links(workspace):
    run_job(workspace)
    notes = (workspace / "notes").read_text()
    assert "apt-get install --only-upgrade" in notes
    links = re.findall(r"\]\(([^)]+)\)", notes)
    assert len(links) == 2 + (ROOT / "docs/operate/upgrade.md").read_text().count("](")
    for link in links:
        path, _, anchor = link.removeprefix(TREE).partition("#")
        assert link.startswith(TREE) and anchor in {"", *anchors(ROOT / path)}, link


@pytest.mark.parametrize(
    ("tag", "damage", "message"),
    [
        ("1.2", ":", "is not version 1.2."),
        ("1.2.3", "truncate -s 1 dist/*X64/common/*.deb", "is not an intact release"),
        ("1.2.3", "cp -r dist/*X64 dist/other", "the second release for x86_64"),
    ],
)
def test_a_bad_build_creates_no_release(workspace, tag, damage, message):
    run("sh", "-ec", damage, cwd=workspace)
    result = run_job(workspace, tag, check=False)
    assert result.returncode == 1 and message in output_of(result)
    assert "gh release" not in output_of(result) and not list(workspace.glob("assets*"))


def test_only_the_job_without_a_build_can_write():
    assert WORKFLOW["permissions"] == {"contents": "read"}
    permissions = {name: job.get("permissions") for name, job in WORKFLOW["jobs"].items()}
    assert permissions == {"release": None, "draft": {"contents": "write"}}
