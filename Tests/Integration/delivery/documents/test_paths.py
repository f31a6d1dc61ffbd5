"""Each link, anchor, source path and installed path in the pages exists."""

import re

import pytest

from pages import MANUAL_PAGES, README, ROOT, anchors, links
from processes import clean_environment, run

PAGES = [README, *MANUAL_PAGES, *sorted((ROOT / "Benchmarks").glob("*.md"))]
GENERATED = {"pkcs11-conf/aws/cdk.out"}


def missing_paths(prefix, root):
    pattern = rf"(?<![\w/.-])(?:{prefix})/[\w/.*+@-]*[\w*]"
    found = {
        (page.name, path) for page in PAGES for path in re.findall(pattern, re.sub(r"{\S+}\*?", "*", page.read_text()))
    }
    assert len(found) > 20
    return {(page, path) for page, path in found if path not in GENERATED and not any(root.glob(path.lstrip("/")))}


def resolves(page, link):
    path, _, anchor = link.partition("#")
    target = page.parent / path if path else page
    return target.exists() and (not anchor or anchor in anchors(target))


def broken_links(pages):
    found = [(page, link) for page in pages for link in links(page) if not link.startswith("https://")]
    assert len(found) > 100
    return [(page.name, link) for page, link in found if not resolves(page, link)]


def test_links_and_anchors():
    assert broken_links(PAGES) == []


def test_source_paths():
    assert missing_paths(r"Sources|Tests|Include|Benchmarks|pkcs11-conf|docs|\.ci", ROOT) == set()


@pytest.mark.slow
def test_installed_paths(binaries, tmp_path):
    run("make", "install", f"DESTDIR={tmp_path}", f"BUILT={binaries.kmsd.parent}", cwd=ROOT, env=clean_environment())
    # The packages have the same files under /usr.
    (tmp_path / "usr/share").symlink_to("local/share")
    assert missing_paths(r"/usr/(?:local/share|share|lib)/kms-pkcs11", tmp_path) == set()
    assert broken_links((tmp_path / "usr/share/kms-pkcs11").glob("*/*.md")) == []


@pytest.mark.slow
def test_no_page_has_an_x86_path():
    assert [page.name for page in PAGES if "x86_64-linux-gnu" in page.read_text()] == []


@pytest.mark.slow
def test_pages_that_messages_and_samples_name():
    pattern = r"\b[a-z][a-z0-9-]+\.md\b(#[a-z0-9_-]+)?"
    found = run(
        "git", "-c", f"safe.directory={ROOT}", "grep", "-hoIE", pattern, "--", ":!Tests", ":!docs/man", cwd=ROOT
    )
    named = set(found.stdout.decode().split())
    assert len(named) > 30
    # The installed manual has all pages in one folder.
    assert [name for name in named if not any(resolves(page, name) for page in MANUAL_PAGES)] == []
