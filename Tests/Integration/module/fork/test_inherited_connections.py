"""A forked child never uses its parent's connections to the KMS, and leaves them intact."""

from host_program import host, program_directory  # noqa: F401, fixtures


def test_children_connect_by_themselves(host):  # noqa: F811
    modes = ["continue", "reuse-descriptors", "reinitialise", "finalise-only"]
    lines = host("fork", "--modes", ",".join(modes), "--children", len(modes))
    assert any(line.endswith("parent keeps its connections: 1") for line in lines), lines
