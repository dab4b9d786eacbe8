"""Tests for the disk space reserved so that a node can start on a full disk."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.node.storage import disk_reserve


@pytest.fixture
def data_dir(tmp_path: Path) -> DataDirectory:
    return DataDirectory(tmp_path)


def set_free_bytes(monkeypatch: pytest.MonkeyPatch, free: int) -> None:
    monkeypatch.setattr(DataDirectory, "get_free_bytes", lambda _: free)


def test_reserve_is_allocated_and_released_in_steps(data_dir: DataDirectory, monkeypatch: pytest.MonkeyPatch) -> None:
    set_free_bytes(monkeypatch, 10**9)
    disk_reserve.restore_reserve(data_dir)
    disk_reserve.release_reserve(data_dir)
    assert data_dir.disk_reserve.stat().st_size == disk_reserve.RESERVED_STARTS * disk_reserve.STARTUP_BYTES
    set_free_bytes(monkeypatch, 0)
    sizes = []
    while data_dir.disk_reserve.exists():
        disk_reserve.release_reserve(data_dir)
        disk_reserve.restore_reserve(data_dir)
        sizes.append(data_dir.disk_reserve.stat().st_size if data_dir.disk_reserve.exists() else 0)
    assert sizes == [
        remaining * disk_reserve.STARTUP_BYTES for remaining in reversed(range(disk_reserve.RESERVED_STARTS))
    ]
    disk_reserve.release_reserve(data_dir)  # releasing an absent reserve does nothing
    set_free_bytes(monkeypatch, 10**9)
    disk_reserve.restore_reserve(data_dir)
    assert data_dir.disk_reserve.stat().st_size == disk_reserve.RESERVED_STARTS * disk_reserve.STARTUP_BYTES


def test_reserve_is_not_allocated_when_space_is_low(data_dir: DataDirectory, monkeypatch: pytest.MonkeyPatch) -> None:
    set_free_bytes(monkeypatch, 2 * disk_reserve.RESERVED_STARTS * disk_reserve.STARTUP_BYTES)
    disk_reserve.restore_reserve(data_dir)
    assert not data_dir.disk_reserve.exists()
