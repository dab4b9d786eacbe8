"""A small sample of the restore and clone scenarios that `make faults` runs in bulk."""

from __future__ import annotations

from contextlib import nullcontext
from pathlib import Path

import pytest

from coopnode.core import catalog_history
from tests.faults import restores


def test_members_recover_from_old_backups_and_clones(tmp_path: Path) -> None:
    restored, cloned, broken, steps = restores.run_scenario(tmp_path, "d", 2)
    assert broken is None, steps
    assert restored
    assert cloned


@pytest.mark.parametrize("merges", [True, False], ids=["merging", "control"])
def test_old_image_that_publishes_alone_loses_no_listing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, merges: bool
) -> None:
    if not merges:
        monkeypatch.setattr(catalog_history, "is_wanted", lambda *_: False)
    with restores.create_scenario(tmp_path, "image") as scenario:
        expectation = nullcontext() if merges else pytest.raises(restores.RestoreViolationError, match="listings of")
        with expectation:
            scenario.boot_old_image()
