"""The documentation agrees with itself, with the programs and with the benchmarks' results."""

import re
import sys
import tomllib

from pages import FOLDER, MANUAL_PAGES, README, ROOT, blocks, links, page_file, rows
from processes import clean_environment, output_of, run

PAGES = [README, *MANUAL_PAGES]


def test_the_readme_begins_with_what_it_is_and_its_two_commands():
    first_screen = " ".join(README.read_text().splitlines()[:24])
    for text in (
        "PKCS#11 module, written in Swift",
        "OpenBao",
        "Fortanix DSM",
        "kmsd",
        "mocks",
        "make demo",
        "make test",
    ):
        assert text in first_screen
    assert f"version {output_of(run(ROOT / '.ci/version')).strip()}." in README.read_text()


def test_the_readmes_uses_are_lines_of_a_tested_page():
    lines = [line for block in blocks(README) if block.section == "Use it" for line in block.text.splitlines()]
    assert len(lines) == 3
    assert [line for line in lines if line not in page_file("pkcs11.md").read_text()] == []


def test_the_removal_deletes_no_site():
    assert not re.search(r"\brm .*/etc/nginx/(conf\.d|sites-)", page_file("install.md").read_text())


def test_the_index_has_every_page():
    assert "docs/index.md" in links(README)
    linked = {link.partition("#")[0].rpartition("/")[2] for link in links(page_file("index.md"))}
    assert {page.name for page in PAGES[1:]} - linked == {"index.md"}


def test_the_pages_are_written_for_packages():
    assert [page.name for page in PAGES if "/usr/local/share" in page.read_text()] == ["install.md"]


def test_the_readme_has_the_benchmarks_figures():
    results = {row[0]: row[1:] for row in rows(ROOT / "Benchmarks/RESULTS.md", "")}
    shown = rows(README, "key in")
    assert len(shown) == 3
    assert shown == [[kms, results[f"NGINX, P-256: {kms} ÷ key file"][0]] for kms, _ in shown]


def test_the_readme_has_the_container_command_that_make_prints():
    script = (ROOT / ".ci/require-swift").read_text()
    image = re.search("(?m)^image=(.+)", script)[1]
    printed = re.search("docker run .*", script)[0].replace("$image", image)
    (shown,) = [block.text for block in blocks(README) if "docker run" in block.text]
    assert shown.replace("\\", "").split() == printed.replace("\\", "").split()


def test_manual_pages_are_made_from_the_pages(tmp_path):
    # Never makes the Python environment anew, in which this test runs.
    run("make", "-o", ".venv/installed", "man", f"MAN={tmp_path}", cwd=ROOT, env=clean_environment())
    kept = ROOT / "docs/man"
    assert {page.name for page in tmp_path.iterdir()} == {page.name for page in kept.glob("*.[1-8]")}
    old = [page.name for page in tmp_path.iterdir() if page.read_text() != (kept / page.name).read_text()]
    assert not old, f"{old}: their pages have changed since; run `make man`"


def test_manual_pages_are_clean():
    pages = list((ROOT / "docs/man").glob("*.[1-8]"))
    assert len(pages) == 5
    for page in pages:
        result = run("groff", "-man", "-Tutf8", "-ww", "-z", page, check=False)
        assert (result.returncode, result.stderr) == (0, b""), page


def test_the_command_reference_is_the_help(binaries, tmp_path):
    for program in (binaries.kmsctl, binaries.kmsd):
        kept = page_file(f"{program.name}-commands.md").read_text()
        page = tmp_path / program.name
        page.write_text(kept + "An outdated line.\n")
        run(sys.executable, FOLDER / "man/commands.py", program, page)
        assert page.read_text() == kept, "run `make reference`"


def test_settings_of_kmsd(binaries):
    """The table has every setting with its default."""
    shown = run(binaries.kmsd, "serve", "--check").stdout.decode()
    known = dict(re.findall(r"(?m)^(\S+) = (.+?)  # default$", shown))
    known |= {name: "none" for name in re.findall(r"(?m)^# (\S+) is not set$", shown)}
    assert len(known) > 20 and tomllib.loads(shown)
    assert {name: default for name, default, _ in rows(page_file("kmsd.md"), "setting")} == known


def test_the_states_of_a_site():
    source = (ROOT / "Sources/Shared/KMSFleet/Health/FindingKind.swift").read_text().partition("// This machine.")[0]
    states = {text or name for name, text in re.findall(r'(?m)^    case (\w+)(?: = "(.+)")?$', source)}
    assert {name for row in rows(page_file("status.md"), "state") for name in row[0].split(", ")} == states - {
        "unrenewed",
        "vanished",
        "removal-pending",
        "step-failed",
    }
