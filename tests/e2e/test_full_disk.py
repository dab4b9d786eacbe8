"""A node whose disk takes nothing goes on answering, says so, and goes on writing by itself."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.trust.full import allow, empty, fill, forbid, play, small_disk

pytestmark = pytest.mark.on_file


def test_a_node_that_can_write_nothing_answers_and_goes_on_by_itself(tmp_path: Path) -> None:
    play(tmp_path, forbid, allow)


def test_a_node_on_a_full_disk_answers_and_goes_on_by_itself(tmp_path: Path) -> None:
    with small_disk(tmp_path / "anna") as is_mounted:
        if not is_mounted:
            pytest.skip("kernel: no small disk can be mounted here")
        play(tmp_path, fill, empty, starts_again=True)
