"""A reader follows keys.md from top to bottom, and gets the outputs that it shows."""

import re

import pytest

from guides import ASKS
from pages import examples, page_file, shown_output, shows

pytestmark = pytest.mark.slow


def test_the_life_of_a_key(reader):
    reader.start_kmsd()
    for file in reader.site.iterdir():
        reader.machine("tee", f"/root/{file.name}", input=file.read_bytes())
    for step in examples(page_file("keys.md")):
        script = re.sub(f"{ASKS}|^kmsctl key disable.*", r"\g<0> --yes", step.text)
        output = reader.shell(f"exec 2>&1\n{script}")
        assert shows(output, shown_output(step)), f"{step.place} printed:\n{output}"
    listed = reader.shell("kmsctl key list --all")
    assert re.search(r"(?m)^shop-example-com +RSA ", listed)
    assert re.search(r"(?m)^shop-example-com-cert +CERTIFICATE ", listed)
    assert len(re.findall(r"(?m)^www-example-com .* RSA +2048 +disabled ", listed)) == 2
