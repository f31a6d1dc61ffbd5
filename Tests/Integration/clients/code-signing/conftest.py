"""Lets the tests import the modules of this folder, and the backends."""

import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).parent), str(Path(__file__).parents[2] / "backends")]
