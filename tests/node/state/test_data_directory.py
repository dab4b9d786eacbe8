"""A node locks its data directory, and keeps a high-water mark in it."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NodeError
from coopnode.node.state import high_water_mark
from coopnode.node.state.high_water_mark import HighWaterMark
from coopnode.protocol.catalog.head import StreamVersion
from tests.support.members import FakeClock, create_data_dir, open_member


def test_lock_excludes_second_process(tmp_path: Path) -> None:
    data_dir, _ = create_data_dir(tmp_path / "anna", "anna")
    first = open_member(data_dir, FakeClock(), "first")
    with pytest.raises(NodeError, match="Another process is using the data directory"):
        open_member(data_dir, FakeClock(), "second")
    first.close()
    first.lock.release()  # releasing twice is harmless
    open_member(data_dir, FakeClock(), "third").close()


def test_lock_is_released_when_opening_fails(tmp_path: Path) -> None:
    data_dir, _ = create_data_dir(tmp_path / "anna", "anna")
    data_dir.database.write_bytes(b"no database at all" * 100)
    for _ in range(2):
        with pytest.raises(Exception, match="is corrupt"):
            open_member(data_dir, FakeClock(), "anna")
    with data_dir.lock():
        pass


def test_missing_node_error_suggests_init(tmp_path: Path) -> None:
    data_dir = DataDirectory(tmp_path / "nobody")
    assert not data_dir.exists()
    with pytest.raises(NodeError, match="Set one up with `coopnode run` or `coopnode init`"):
        open_member(data_dir, FakeClock(), "nobody")
    with pytest.raises(NodeError, match=r"Cannot use the data directory .*: No such file"):
        data_dir.lock()
    (tmp_path / "file").write_text("")
    with pytest.raises(NodeError, match=r"Cannot create the directory .*: Not a directory"):
        DataDirectory(tmp_path / "file" / "below").create()
    data_dir.create()
    data_dir.create()
    assert data_dir.path.stat().st_mode & 0o777 == 0o700


MARK = HighWaterMark(b"nonce678", b"instance", StreamVersion(3, 2**53))


def test_high_water_mark_round_trips(tmp_path: Path) -> None:
    path = tmp_path / "high-water.json"
    assert high_water_mark.load_mark(path) is None
    high_water_mark.save_mark(path, MARK)
    assert high_water_mark.load_mark(path) == MARK


@pytest.mark.parametrize("name", ["store_nonce", "instance", "epoch", "rev"])
@pytest.mark.parametrize("value", [None, "no number", [], {}])
def test_corrupt_high_water_mark_counts_as_missing(tmp_path: Path, name: str, value: object) -> None:
    path = tmp_path / "high-water.json"
    high_water_mark.save_mark(path, MARK)
    content = json.loads(path.read_text())
    path.write_text(json.dumps({**content, name: value}))
    assert high_water_mark.load_mark(path) is None
    del content[name]
    path.write_text(json.dumps(content))
    assert high_water_mark.load_mark(path) is None


def test_truncated_high_water_mark_counts_as_missing(tmp_path: Path) -> None:
    path = tmp_path / "high-water.json"
    high_water_mark.save_mark(path, MARK)
    data = path.read_bytes()
    for length in range(len(data)):
        path.write_bytes(data[:length])
        assert high_water_mark.load_mark(path) is None
    path.write_bytes(b"[]")
    assert high_water_mark.load_mark(path) is None
    path.write_bytes(b"\xff\xfe")
    assert high_water_mark.load_mark(path) is None
