"""kmsd writes to `DIR/reserve` only if the file is its own."""

import pytest

pytestmark = pytest.mark.slow


def test_the_target_of_a_symbolic_link_is_left_alone(new_kms, tmp_path):
    kms = new_kms()
    target = tmp_path / "the operator's"
    target.touch()
    (kms.data / "reserve").symlink_to(target)
    kms.start()
    assert kms.stop() == 0
    assert (kms.data / "reserve").is_symlink() and target.stat().st_size == 0
