"""With a full disk, a node keeps serving reads, raises an alarm and resumes writing automatically."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.faults.full_disk import (
    block_writes,
    fill_disk,
    free_disk,
    mount_tmpfs,
    run_full_disk_scenario,
    unblock_writes,
)

pytestmark = [pytest.mark.e2e, pytest.mark.on_file]


def test_node_recovers_from_file_size_limit(tmp_path: Path) -> None:
    run_full_disk_scenario(tmp_path, block_writes, unblock_writes)


def test_node_recovers_from_full_disk(tmp_path: Path) -> None:
    with mount_tmpfs(tmp_path / "anna") as is_mounted:
        if not is_mounted:
            pytest.skip("kernel: cannot mount a tmpfs here")
        run_full_disk_scenario(tmp_path, fill_disk, free_disk, with_restart=True)
