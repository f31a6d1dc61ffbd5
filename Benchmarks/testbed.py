"""The servers and keys of one build. Each starts when it is first needed, and runs until the benchmark ends."""

import tempfile
from collections.abc import Hashable
from contextlib import ExitStack
from functools import cached_property
from pathlib import Path
from typing import Protocol, TypeVar

from backends import Build, KmsdKms, OpenBaoKms, StoredOpenBaoKms
from servers import Kmsd, OpenBao, Program
from services.openbao import OpenBao as OpenBaoNode
from turns import Turn

Server = TypeVar("Server", bound=Program | Kmsd | OpenBaoNode)


class Subject(Hashable, Protocol):
    """Something to measure: a program in one configuration, and its load."""

    @property
    def seconds(self) -> float:
        """The shortest turn that gives a true rate."""

    def start(self, bed: "Testbed") -> Turn: ...


class Testbed(ExitStack):
    def __init__(self, build: Build):
        super().__init__()
        self.build = build
        self._root = self.enter_context(tempfile.TemporaryDirectory(prefix="kms-bench-"))
        self._turns: dict[Subject, Turn] = {}

    def new_directory(self) -> Path:
        return Path(tempfile.mkdtemp(dir=self._root))

    def own(self, server: Server) -> Server:
        self.callback(server.stop)
        return server

    def turn(self, subject: Subject) -> Turn:
        if subject not in self._turns:
            self._turns[subject] = subject.start(self)
        return self._turns[subject]

    @cached_property
    def kmsd(self) -> KmsdKms:
        directory = self.new_directory()
        return KmsdKms(self.own(Kmsd(self.build.products / "kmsd", directory)), self.build, directory)

    @cached_property
    def openbao(self) -> OpenBaoKms:
        directory = self.new_directory()
        return OpenBaoKms(self.own(OpenBao(self.build.bao, directory)), self.build, directory)

    @cached_property
    def stored_openbao(self) -> StoredOpenBaoKms:
        directory = self.new_directory()
        node = self.own(OpenBaoNode(directory / "openbao"))
        node.start()
        return StoredOpenBaoKms(node, self.build, directory)
