"""Follows tutorial.md and the first part of pkcs11.md, and compares each command's output with the page."""

import itertools
import re

from pages import blocks, examples, inline_code, page_file, shown_output, shows
from reader import ENVIRONMENT, Operator


def follow_tutorial(server: Operator) -> None:
    environment = {name: value for name, value in ENVIRONMENT.items() if "PASSWORD" not in name}
    for step, following in itertools.pairwise(blocks(page_file("tutorial.md"))):
        if not step.language:
            continue
        script = f"exec 2>&1; cd /root\n{step.script}"
        output = server.machine("bash", "-ec", script, env=environment, timeout=300).stdout.decode()
        shown = "" if following.language else following.text
        assert shows(output, shown) if shown else not output.strip(), f"{step.place} printed:\n{output}"
        if password := re.search(r"(?m)^password: +(\S+)$", output):
            environment["KMSCTL_PASSWORD"] = password[1]


def try_the_module(shell) -> None:
    """`shell` runs one script, because the steps share their variables and a background job."""
    page = page_file("pkcs11.md")
    steps = list(itertools.takewhile(lambda step: step.section != "Make it permanent", examples(page)))
    ending = [inline_code(page.name, "./kmsctl doctor"), inline_code(page.name, "kill"), "wait"]
    script = "\n".join(["set +x; exec 2>&1", *(f"{step.script}echo END OF STEP" for step in steps), *ending])
    # A reader sees that kmsd listens, before typing the next command.
    started = "2>kmsd.log &\ntrap 'kill $! || :' EXIT\n"
    started += "timeout 60 sh -c 'until grep -q started kmsd.log; do sleep 0.1; done'\n"
    outputs = shell(script.replace("&\n", started)).split("END OF STEP")
    for step, output in zip(steps, outputs[:-1], strict=True):
        assert shows(output, shown_output(step)), f"{step.place} printed:\n{output}"
