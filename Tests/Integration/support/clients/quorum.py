# SPDX-License-Identifier: Apache-2.0
"""Two people who decide on the use of a group's keys."""

import base64
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager

from kms import KMS
from kmsd_checks.people import Person
from processes import wait_until

PATH = "/sys/v1/approval_requests"
# In the form of Fortanix's file.
SETTINGS = (
    "[quorum_approval.wait_for_quorum_approval]\nenabled = true\npoll_interval_secs = 1\nmax_wait_for_secs = {}\n"
)


class Quorum:
    def __init__(self, kms: KMS):
        self.kms = kms
        self.people = [Person(kms, "ACCOUNTMEMBER") for _ in range(2)]

    def guard(self, api_key: str):
        """Puts the default group of this app under the quorum."""
        app = base64.b64decode(api_key).decode().partition(":")[0]
        group = self.kms.ask("GET", f"/sys/v1/apps/{app}")["default_group"]
        policy = {"quorum": {"n": 2, "members": [{"user": person.id} for person in self.people]}}
        self.kms.ask("PATCH", f"/sys/v1/groups/{group}", {"approval_policy": policy})

    def pending(self) -> list[dict]:
        return self.people[0].ask("GET", PATH + "?status=PENDING")

    def next_request(self, program: Future | None = None) -> dict:
        wait_until(lambda: self.pending() or (program and program.done()), "an approval request", interval=0.1)
        assert self.pending(), program and program.result()
        (request,) = self.pending()
        return request

    def vote(self, request: dict, *verbs: str):
        for person, verb in zip(self.people, verbs, strict=False):
            person.ask("POST", f"{PATH}/{request['request_id']}/{verb}")

    @contextmanager
    def waiting(self, call):
        """Runs `call` in the background, and yields its future and its request. Nothing stays pending."""
        with ThreadPoolExecutor(1) as pool:
            program = pool.submit(call)
            try:
                yield program, self.next_request(program)
                wait_until(lambda: self.pending() or program.done(), "the program's end", interval=0.1)
                assert not self.pending(), "the program has asked for a second approval"
            finally:
                while not program.done():
                    for request in self.pending():
                        self.vote(request, "deny")

    def approved(self, call):
        """The result of a call that needs exactly one approval."""
        with self.waiting(call) as (program, request):
            self.vote(request, "approve", "approve")
        return program.result()
