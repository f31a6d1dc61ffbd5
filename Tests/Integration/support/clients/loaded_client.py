"""Runs sdkms-cli as often as it is asked to, and loads its libraries once: they take longer than most of its commands.

Each line of standard input is a command in JSON, for which the installed script runs in a fork of this process. Each
line of standard output is the exit code of one.
"""

import gc
import json
import os
import runpy
import sys

import sdkms_cli.__main__  # noqa: F401

# What is loaded stays: a fork that looked for garbage in it would copy it.
gc.freeze()
# Unbuffered, so that a fork has read nothing of its own standard input.
for line in iter(sys.stdin.buffer.raw.readline, b""):
    order = json.loads(line)
    child = os.fork()
    if child == 0:
        for number, path in enumerate(order["streams"]):
            os.dup2(os.open(path, os.O_RDWR), number)
        os.chdir(order["directory"])
        os.environ.clear()
        os.environ.update(order["environment"])
        sys.argv = order["command"]
        runpy.run_path(sys.argv[0], run_name="__main__")
        sys.exit()
    status = os.waitpid(child, 0)[1]
    os.write(sys.stdout.fileno(), b"%d\n" % os.waitstatus_to_exitcode(status))
