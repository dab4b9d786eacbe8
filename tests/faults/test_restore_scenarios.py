"""A small sample of the restore and clone scenarios that `make faults` runs in bulk."""

from __future__ import annotations

from contextlib import nullcontext
from pathlib import Path

import pytest

from coopnode.node.state import catalog_history
from tests.faults import restores
from tests.support.voting import assert_chain_consistent

pytestmark = pytest.mark.batch


def test_members_recover_from_old_backups_and_clones(tmp_path: Path) -> None:
    with restores.create_scenario(tmp_path, "d") as scenario:
        for incident in (scenario.restore_random_backup, scenario.run_clone, scenario.recover_from_key):
            scenario.run_random_steps(3)
            incident()  # raises RestoreViolationError
        assert_chain_consistent(scenario.net)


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
