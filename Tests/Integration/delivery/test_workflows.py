# SPDX-License-Identifier: Apache-2.0
"""The files under .github. No test can run the workflows themselves."""

import re

import pytest
import yaml

from pages import ROOT
from processes import clean_environment, output_of, run

WORKFLOWS = sorted(ROOT.glob(".github/workflows/*.yml"))


@pytest.mark.slow
def test_actionlint():
    run(ROOT / ".build-conda/actionlint/bin/actionlint", *WORKFLOWS, cwd=ROOT)


def test_they_call_existing_targets_and_every_shard():
    text = "".join(file.read_text() for file in WORKFLOWS)
    described = output_of(run("make", "help", cwd=ROOT, env=clean_environment()))
    targets = re.findall(r"run: make (\S+)", text)
    assert set(targets) == {"container-release", "packaging-tests", "test", "test-all"}
    assert all(f"make {target} " in described for target in targets)
    assert re.search(r"shard: \[(.*)\]", text)[1].split(", ") == re.search(r"Shards: (.*)", described)[1].split()


def test_the_packaging_tests_get_the_commit_of_the_last_release():
    """The checkout action fetches one commit by default, and `make-released` checks out an older one."""
    jobs = [job for file in WORKFLOWS for job in yaml.safe_load(file.read_text())["jobs"].values()]
    (steps,) = [job["steps"] for job in jobs if {"run": "make packaging-tests"} in job["steps"]]
    (checkout,) = [step for step in steps if step.get("uses", "").startswith("actions/checkout")]
    assert checkout.get("with", {}).get("fetch-depth") == 0


def test_they_use_the_swift_of_the_release():
    files = [*WORKFLOWS, ROOT / "pkcs11-conf/packaging/container/Dockerfile", ROOT / ".ci/require-swift"]
    assert len({tag for file in files for tag in re.findall(r"swift:(\S+)", file.read_text())}) == 1


def test_their_pages_link_to_existing_sections():
    links = [
        link
        for page in ROOT.glob(".github/*.md")
        for link in re.findall(r"\]\(\.\./([^)#]+)#?([^)]*)\)", page.read_text())
    ]
    assert links
    for file, anchor in links:
        headings = re.findall(r"(?m)^#+ (.*)", (ROOT / file).read_text())
        assert anchor in {"", *(heading.lower().replace(" ", "-") for heading in headings)}
