"""Tests for the data directory: locking, permissions, durable writes and the high-water mark."""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from coopnode.common.data_dir import DataDirectory, get_default_data_dir, read_runtime_info, write_durably
from coopnode.common.errors import NodeError

pytestmark = pytest.mark.quick


def test_wrong_account_error_names_the_right_account(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "service").mkdir()
    monkeypatch.setattr("coopnode.common.data_dir.SERVICE_DATA_DIR", tmp_path / "service")
    with pytest.raises(
        NodeError, match=rf"The system service's node is in {tmp_path}/service: sudo -u service coopnode --home"
    ):
        DataDirectory(tmp_path / "nobody").check_exists()
    DataDirectory(tmp_path / "service").check_accessible()
    monkeypatch.setattr("os.access", lambda *_: False)  # root could otherwise access any directory
    owner = (tmp_path / "service").owner()
    with pytest.raises(NodeError, match=rf"Only its owner can access .*service\. .*: sudo -u {owner} coopnode --home "):
        DataDirectory(tmp_path / "service").check_accessible()
    monkeypatch.setattr("pwd.getpwuid", {}.__getitem__)
    with pytest.raises(NodeError, match="sudo -u #"):
        DataDirectory(tmp_path / "service").check_accessible()
    DataDirectory(tmp_path / "nobody").check_accessible()


def test_default_data_directory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COOPNODE_HOME", "/one")
    assert get_default_data_dir() == Path("/one")
    monkeypatch.delenv("COOPNODE_HOME")
    monkeypatch.setenv("XDG_DATA_HOME", "/two")
    assert get_default_data_dir() == Path("/two/coopnode")
    monkeypatch.delenv("XDG_DATA_HOME")
    monkeypatch.setenv("HOME", "/three")
    assert get_default_data_dir() == Path("/three/.local/share/coopnode")


def test_socket_path_stays_within_length_limit(tmp_path: Path) -> None:
    assert DataDirectory(Path("/short")).get_socket_path("control.sock") == Path("/short/control.sock")
    assert len(str(DataDirectory(tmp_path / ("x" * 120)).get_socket_path("control.sock"))) < 100


def test_durable_write_is_atomic(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "small"
    write_durably(path, b"old")
    write_durably(path, b"new", mode=0o644)
    assert (path.read_bytes(), path.stat().st_mode & 0o777) == (b"new", 0o644)

    def raise_disk_full(_: int) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(os, "fsync", raise_disk_full)
    with pytest.raises(OSError, match="No space left"):
        write_durably(path, b"half")
    assert path.read_bytes() == b"new"


def test_durable_write_syncs_before_renaming(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "small"
    seen = list[str]()
    write_durably(path, b"old")
    real_fsync = os.fsync

    def fsync(descriptor: int) -> None:
        seen.append(path.read_text())
        real_fsync(descriptor)

    monkeypatch.setattr(os, "fsync", fsync)
    write_durably(path, b"new")
    assert seen == ["old", "new"], "sync the file first, then its directory"


def test_durable_write_handles_short_writes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    real_write = os.write
    monkeypatch.setattr(os, "write", lambda descriptor, data: real_write(descriptor, data[:2]))
    write_durably(tmp_path / "small", b"seven b")
    assert (tmp_path / "small").read_bytes() == b"seven b"


def test_new_data_directory_is_synced(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    synced = list[Path]()
    monkeypatch.setattr(os, "fsync", lambda descriptor: synced.append(Path(f"/proc/self/fd/{descriptor}").readlink()))
    DataDirectory(tmp_path / "shops" / "anna").create()
    assert set(synced) == {tmp_path, tmp_path / "shops"}
    synced.clear()
    DataDirectory(tmp_path / "shops" / "anna").create()
    assert not synced


@pytest.mark.parametrize("transfer", [shutil.copytree, shutil.move])
def test_copy_of_a_directory_does_not_lead_to_the_originals_node(
    tmp_path: Path, transfer: Callable[[Path, Path], object]
) -> None:
    original = DataDirectory(tmp_path / "shop")
    original.create()
    info = {"socket": str(original.path / "control.sock"), "url": "", "pid": 1, "home": str(original.path)}
    original.runtime_file.write_text(json.dumps(info))
    assert read_runtime_info(original) is not None
    transfer(original.path, tmp_path / "old")
    original.path.mkdir(exist_ok=True)
    assert read_runtime_info(DataDirectory(tmp_path / "old")) is None
