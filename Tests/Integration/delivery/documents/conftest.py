"""The machine on which the pages are followed."""

import pytest

from reader import reader_of_the_pages


@pytest.fixture(scope="module")
def reader(binaries, tmp_path_factory):
    with reader_of_the_pages(binaries, tmp_path_factory.mktemp("pages")) as reader:
        yield reader
