"""Tests for exporting and importing a node as an archive, including malicious archives."""

from __future__ import annotations

import os
import tarfile
from io import BytesIO
from pathlib import Path

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.archives import archive, archive_encryption
from coopnode.node.state import high_water_mark
from coopnode.node.state.context import open_context
from coopnode.node.storage.image_store import ImageStore
from coopnode.shop.users import admin_sessions
from coopnode.shop.users.tables.sessions import SessionTable
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop

ENV = Environment()
IMAGE_HASH = "0a" * 32


@pytest.fixture
def exported(tmp_path: Path) -> tuple[DataDirectory, Path, str]:
    """Export a node with a listing and a session. Return its data directory, the archive and the code."""
    coop = LocalCoop(tmp_path)
    (shop,) = coop.create("mill")
    shop.run_operation(rpc(AddListing), sku="P1", listing={"title": "Blue jug"})
    shop.context.write(admin_sessions.create_session, ENV, "a browser")
    shop.context.write(admin_sessions.create_login_token, ENV)
    data_dir = shop.context.data_dir
    (data_dir.path / "images" / "own" / "0a").mkdir(parents=True)
    (data_dir.path / "images" / "own" / "0a" / IMAGE_HASH).write_bytes(b"image")
    (data_dir.path / "images" / "others").mkdir()
    coop.close()
    file = tmp_path / "mill.coopnode"
    return data_dir, file, archive.export_node(data_dir, file, ENV)


def test_import_restores_data_without_sessions(exported: tuple[DataDirectory, Path, str], tmp_path: Path) -> None:
    old, file, code = exported
    new = DataDirectory(tmp_path / "new" / "home")
    archive.import_node(file, code, new)
    assert {entry.name for entry in new.path.iterdir()} == {
        "keys.json",
        "known-settings",
        "config.toml",
        "node.db",
        "images",
    }
    assert new.keys.read_bytes() == old.keys.read_bytes()
    assert ImageStore(new.images).get_own_image(IMAGE_HASH) == b"image"
    assert new.keys.stat().st_mode & 0o077 == 0
    assert file.stat().st_mode & 0o077 == 0
    context, lock = open_context(new, ENV, None)
    try:
        assert context.database.read(lambda tx: tx.table(SessionTable).list_all()) == []
        before = context.database.read(context.publisher.get_own_head)
        context.write(context.process_pending)
        after = context.database.read(context.publisher.get_own_head)
        assert before is not None
        assert after is not None
        assert after.version.epoch == before.version.epoch + 1
        assert after.state_root == before.state_root
    finally:
        context.database.close()
        lock.release()


def test_all_files_are_synced_before_keys_appear(
    exported: tuple[DataDirectory, Path, str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    _, file, code = exported
    new = DataDirectory(tmp_path / "new")
    synced = set()
    fsync = os.fsync

    def record_fsync(descriptor: int) -> None:
        if not new.keys.exists():
            synced.add(Path(f"/proc/self/fd/{descriptor}").readlink().name)
        fsync(descriptor)

    monkeypatch.setattr(os, "fsync", record_fsync)
    archive.import_node(file, code, new)
    assert synced >= {"keys.json", "config.toml", "node.db", "images", "own", "0a", IMAGE_HASH}


def test_epoch_would_not_advance_with_high_water_mark(
    exported: tuple[DataDirectory, Path, str], tmp_path: Path
) -> None:
    """Control: the epoch advances only because the archive omits the high-water mark."""
    old, file, code = exported
    new = DataDirectory(tmp_path / "new")
    archive.import_node(file, code, new)
    new.high_water.write_bytes(old.high_water.read_bytes())
    high_water = high_water_mark.load_mark(new.high_water)
    context, lock = open_context(new, ENV, None)
    try:
        context.write(context.process_pending)
        head = context.database.read(context.publisher.get_own_head)
        assert high_water is not None
        assert head is not None
        assert head.version.epoch == high_water.version.epoch
    finally:
        context.database.close()
        lock.release()


def test_existing_files_are_not_overwritten(exported: tuple[DataDirectory, Path, str]) -> None:
    data_dir, file, code = exported
    with pytest.raises(InvalidInputError, match="already exists"):
        archive.export_node(data_dir, file, ENV)
    with pytest.raises(NodeError, match="already contains a node"):
        archive.import_node(file, code, data_dir)


def test_running_node_cannot_be_exported(exported: tuple[DataDirectory, Path, str], tmp_path: Path) -> None:
    data_dir, _, _ = exported
    with data_dir.lock(), pytest.raises(NodeError, match="Another process"):
        archive.export_node(data_dir, tmp_path / "second", ENV)
    assert not list(tmp_path.glob("second*"))


def test_truncated_archive_leaves_no_files(exported: tuple[DataDirectory, Path, str], tmp_path: Path) -> None:
    _, file, code = exported
    file.write_bytes(file.read_bytes()[:-1])
    new = DataDirectory(tmp_path / "new")
    with pytest.raises(NodeError, match=r"Copy it again|damaged"):
        archive.import_node(file, code, new)
    assert not list(tmp_path.glob("new*"))


def write_archive(file: Path, *members: tarfile.TarInfo) -> str:
    """Write a handcrafted archive of empty files and return its code."""
    with file.open("wb") as raw, archive_encryption.open_encryptor(raw, bytes(17)) as encryptor:
        data = BytesIO()
        with tarfile.open(mode="w:gz", fileobj=data) as tar:
            for entry in members:
                tar.addfile(entry)
        encryptor.write(data.getvalue())
    return archive_encryption.format_code(bytes(17))


def make_symlink(name: str, target: str) -> tarfile.TarInfo:
    info = tarfile.TarInfo(name)
    info.type = tarfile.SYMTYPE
    info.linkname = target
    return info


@pytest.mark.parametrize(
    "member",
    [
        tarfile.TarInfo("../keys.json"),
        tarfile.TarInfo("/etc/passwd"),
        tarfile.TarInfo("high-water.json"),
        tarfile.TarInfo("images/own/../../keys.json"),
        tarfile.TarInfo("images/own/.."),
        make_symlink("keys.json", "/etc/passwd"),
    ],
    ids=lambda entry: entry.name,
)
def test_unexpected_archive_member_is_rejected(tmp_path: Path, member: tarfile.TarInfo) -> None:
    code = write_archive(tmp_path / "bad", member)
    with pytest.raises(NodeError, match="contains an unexpected file"):
        archive.import_node(tmp_path / "bad", code, DataDirectory(tmp_path / "new"))
    assert sorted(entry.name for entry in tmp_path.iterdir()) == ["bad"]


def test_archive_without_keys_is_rejected(tmp_path: Path) -> None:
    code = write_archive(tmp_path / "bad", tarfile.TarInfo("config.toml"))
    with pytest.raises(NodeError, match="damaged"):
        archive.import_node(tmp_path / "bad", code, DataDirectory(tmp_path / "new"))
