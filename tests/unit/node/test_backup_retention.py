"""Which backups are deleted."""

from __future__ import annotations

from pathlib import Path

from coopnode.node.backup import prune_backups


def test_new_backup_outlives_those_made_while_the_clock_was_ahead(tmp_path: Path) -> None:
    new, future = (tmp_path / f"coopnode-0123abcd-{year}0101-000000000.backup" for year in (2026, 2036))
    new.touch()
    future.touch()
    assert prune_backups(new, 1) == [future]
    assert list(tmp_path.iterdir()) == [new]
