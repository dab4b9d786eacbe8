"""A small sample of the restore and clone scenarios that `make faults` runs in bulk."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.core import publisher
from tests.faults import restores


def test_members_recover_from_old_backups_and_clones(tmp_path: Path) -> None:
    restored, cloned, broken, steps = restores.run_scenario(tmp_path, "d", 2)
    assert broken is None, steps
    assert restored
    assert cloned


def test_publishing_before_catch_up_loses_listings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Control for the previous test."""
    monkeypatch.setattr(publisher, "REQUIRED_SYNCED_PEERS", 0)
    with restores.create_scenario(tmp_path, "twin") as street:
        street.net.publish_listings("anna", {"1": "after the backup"})
        before = street.capture_peer_state("anna")
        street.net.stop("anna")
        street.restore_backup(street.backups["anna"][0], "anna")
        context = street.net.start("anna").context
        context.write(context.publisher.update_phase, context.membership)
        street.net.publish_listings("anna", {"2": "at once"})
        street.settle("anna")
        with pytest.raises(restores.RestoreViolationError, match="listings of anna"):
            street.check_recovery("anna", before)
