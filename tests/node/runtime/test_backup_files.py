"""Backup files of this release and of 0.3, including corruption and interruption."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.node.runtime.backups import files, records, restore
from coopnode.node.runtime.backups.stores import LogDirectory
from coopnode.node.state import fork_report, high_water_mark, keystore
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.storage import StorageError, snapshot
from coopnode.node.storage.database import IncompatibleSchemaError
from coopnode.node.storage.image_store import ImageStore, get_image_path
from tests.support.backups import get_sheet, restore_file, write_file, write_old_file
from tests.support.members import InMemoryCoop, make_environment
from tests.support.rpc import rpc

IMAGE_DIGEST = "0a" * 32


@pytest.fixture
def pair(net: InMemoryCoop) -> InMemoryCoop:
    """Return a co-op of anna, who has a listing and an image, and bert."""
    net.create_coop("anna", "bert")
    net.publish_listings("anna", {"1": "Bread"})
    image = get_image_path(net.get_data_dir("anna").images / "own", IMAGE_DIGEST)
    image.parent.mkdir(parents=True)
    image.write_bytes(b"image")
    return net


def create_backup(net: InMemoryCoop, name: str = "anna", destination: Path | None = None) -> Path:
    """Back up a node while it is open."""
    net.clock.tick()
    return write_file(net[name].context, destination or net.path)


def create_old_backup(net: InMemoryCoop, passphrase: str | None = None) -> Path:
    net.clock.tick()
    return write_old_file(net["anna"].context, net.path, passphrase)


def restore_backup(net: InMemoryCoop, file: Path, passphrase: str | None = None) -> restore.RestoreResult:
    net.clock.tick()
    data_dir = net.get_data_dir("anna")
    env = make_environment(net.clock, f"restore {net.clock.now_us}")
    if file.name.startswith("old"):
        return restore.restore_old_file(file, passphrase, data_dir, env)
    return restore_file(file, get_sheet("anna"), data_dir, env)


def create_any_backup(net: InMemoryCoop, kind: str) -> tuple[Path, str | None]:
    passphrase = "mill stone" if kind == "old, encrypted" else None
    return create_backup(net) if kind == "new" else create_old_backup(net, passphrase), passphrase


every_kind = pytest.mark.parametrize("kind", ["new", "old", "old, encrypted"])
restores_to_sqlite = pytest.mark.on_file
"""A restore with the sheet always builds an SQLite file, whatever engine the shop had."""


@restores_to_sqlite
@every_kind
def test_restored_file_catches_up_from_peers(pair: InMemoryCoop, kind: str) -> None:
    file, passphrase = create_any_backup(pair, kind)
    pair.publish_listings("anna", {"2": "Rolls"})
    assert not pair.get_data_dir("anna").single_copy.exists()
    assert file.stat().st_mode & 0o077 == 0
    assert files.verify_file(file, passphrase).name == "anna"
    pair.stop("anna")
    result = restore_backup(pair, file, passphrase=passphrase)
    assert result.previous_path is not None
    assert high_water_mark.load_mark(result.previous_path / "high-water.json") is not None
    anna = pair.start("anna")
    assert (anna.get_titles(), anna.phase) == ({"1": "Bread"}, PublisherPhase.READY)
    pair.connect("anna")
    pair.publish_listings("anna", {"3": "Cake"})
    assert pair["bert"].get_titles(anna) == anna.get_titles() == {"1": "Bread", "2": "Rolls", "3": "Cake"}
    assert anna.context.keys.identity.current.era == (kind == "new")
    assert anna.version.epoch > 0
    assert ImageStore(pair.get_data_dir("anna").images).get_own_image(IMAGE_DIGEST) == b"image"


def test_only_the_sheet_opens_a_file_and_it_has_no_signing_key(pair: InMemoryCoop) -> None:
    file = create_backup(pair)
    target = DataDirectory(pair.path / "finder")
    with pytest.raises(NodeError, match="No backup for this recovery key"):
        restore_file(file, get_sheet("bert"), target, make_environment(pair.clock, "finder"))
    files.extract_zip(file, target.path)
    directory = LogDirectory(target.path)
    (log,) = directory.list_logs()
    seeds = [keystore.parse_recovery_key(get_sheet("anna"))]
    plaintext = b"".join(
        msgspec.msgpack.encode(record)
        for record, _ in records.iter_records(directory.iter_entries(log.name, log.size), seeds)
    )
    keys = pair["anna"].context.keys
    assert [key in plaintext for key in (keys.backup_key, keys.signing_seed, keys.rotation_seed)] == [
        True,
        False,
        False,
    ]


def test_old_encrypted_backup_requires_its_passphrase(pair: InMemoryCoop) -> None:
    file = create_old_backup(pair, "mill stone")
    for wrong in (None, "mill"):
        with pytest.raises(keystore.WrongPassphraseError):
            files.verify_file(file, wrong)


@every_kind
def test_corrupt_or_truncated_backup_leaves_node_unchanged(pair: InMemoryCoop, kind: str) -> None:
    file, passphrase = create_any_backup(pair, kind)
    original = file.read_bytes()
    pair.stop("anna")
    before = sorted(path.name for path in pair.get_data_dir("anna").path.iterdir())
    # The last bytes of a ZIP archive are the length of its comment.
    for offset in (30, 300, len(original) // 2, -22 if kind == "new" else -1):
        for corrupt in (original[:offset] + bytes([original[offset] ^ 1]) + original[offset:][1:], original[:offset]):
            file.write_bytes(corrupt)
            with pytest.raises(NodeError, match=r"corrupt|not created by `coopnode backup`"):
                restore_backup(pair, file, passphrase=passphrase)
            assert sorted(path.name for path in pair.get_data_dir("anna").path.iterdir()) == before
    assert pair.start("anna").get_titles() == {"1": "Bread"}


def test_corrupt_database_page_in_an_old_file_is_detected(pair: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    copy = snapshot.create_snapshot

    def copy_and_corrupt(tx: Any, path: Path) -> None:
        copy(tx, path)
        data = bytearray(path.read_bytes())
        data[4096 * 3 : 4096 * 4] = bytes(4096)
        path.write_bytes(data)

    monkeypatch.setattr(snapshot, "create_snapshot", copy_and_corrupt)
    with pytest.raises(StorageError, match="Use another backup"):
        files.verify_file(create_old_backup(pair), None)


class SimulatedCrash(BaseException):
    """Simulates the machine stopping at this point."""


@pytest.fixture
def renames(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[int]]:
    """Yield a list; crash after as many renames as its first element says."""
    remaining: list[int] = []
    rename = Path.rename

    def rename_or_crash(path: Path, target: Path) -> Path:
        if remaining:
            remaining[0] -= 1
            if remaining[0] < 0:
                raise SimulatedCrash
        return rename(path, target)

    monkeypatch.setattr(Path, "rename", rename_or_crash)
    yield remaining
    remaining.clear()


@restores_to_sqlite
def test_interrupted_restore_leaves_old_or_new_node(pair: InMemoryCoop, renames: list[int]) -> None:
    file = create_backup(pair)
    pair.publish_listings("anna", {"1": "Old bread"})
    pair.stop("anna")
    for number in range(100):
        renames[:] = [number]
        try:
            restore_backup(pair, file)
        except SimulatedCrash:
            assert pair.get_data_dir("anna").is_restoring
            renames.clear()
        else:
            break
        finally:
            renames.clear()
        anna = pair.start("anna")
        assert anna.get_titles() == {"1": "Bread"}
        pair.stop("anna")
    assert number > 5, "the restore should have been interrupted at many points"


@restores_to_sqlite
def test_failed_restore_keeps_old_node(pair: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    file = create_backup(pair)
    pair.publish_listings("anna", {"1": "Later"})
    pair.stop("anna")

    def raise_disk_full(*_: Any) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(DataDirectory, "commit_restore", raise_disk_full)
    with pytest.raises(OSError, match="No space"):
        restore_backup(pair, file)
    assert not pair.get_data_dir("anna").incoming.exists()
    assert pair.start("anna").get_titles() == {"1": "Later"}


@restores_to_sqlite
def test_confirmed_import_layouts_are_restored(pair: InMemoryCoop) -> None:
    (layouts := pair.get_data_dir("anna").layouts).write_text("confirmed")
    file = create_backup(pair)
    pair.stop("anna")
    layouts.unlink()
    restore_backup(pair, file)
    assert layouts.read_text() == "confirmed"


@restores_to_sqlite
def test_restore_keeps_images_added_after_backup(pair: InMemoryCoop) -> None:
    """Peers return the newer listings, but only this node has their images."""
    file = create_backup(pair)
    later = get_image_path(pair.get_data_dir("anna").images / "own", "0b" * 32)
    later.parent.mkdir()
    later.write_bytes(b"later")
    pair.stop("anna")
    before = restore_backup(pair, file).previous_path
    database = ImageStore(pair.get_data_dir("anna").images)
    assert (database.get_own_image(IMAGE_DIGEST), database.get_own_image("0b" * 32)) == (b"image", b"later")
    assert before is not None
    assert ImageStore(before / "images").get_own_image("0b" * 32) == b"later"


def test_image_deleted_during_backup_is_skipped(pair: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    list_images = records.list_images

    def list_and_delete(data_dir: DataDirectory) -> list[Path]:
        images = list_images(data_dir)
        for path in images:
            path.unlink()
        return images

    monkeypatch.setattr(records, "list_images", list_and_delete)
    assert files.verify_file(create_backup(pair), None).name == "anna"


def test_interrupted_backup_keeps_only_older_backups(pair: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    first = create_backup(pair)
    monkeypatch.setattr(os, "fsync", lambda _: (_ for _ in ()).throw(OSError(28, "No space left on device")))
    with pytest.raises(OSError, match="No space"):
        create_backup(pair)
    monkeypatch.undo()
    assert sorted(pair.path.glob("coopnode-*")) == [first]
    assert files.verify_file(first, None).member == pair["anna"].member_id.hex()


@pytest.fixture
def synced(monkeypatch: pytest.MonkeyPatch) -> list[Path]:
    """Return a list that records each fsynced path in order."""
    paths = list[Path]()
    monkeypatch.setattr(os, "fsync", lambda descriptor: paths.append(Path(f"/proc/self/fd/{descriptor}").readlink()))
    return paths


def test_backup_file_and_directory_are_synced(pair: InMemoryCoop, synced: list[Path]) -> None:
    """Older backups are deleted afterwards, so a power failure must not lose this one."""
    file = create_backup(pair)
    assert synced[-2:] == [file.with_name(file.name + ".part"), pair.path]


@restores_to_sqlite
def test_replaced_node_is_synced_after_being_moved_aside(pair: InMemoryCoop, synced: list[Path]) -> None:
    file = create_backup(pair)
    pair.stop("anna")
    before = restore_backup(pair, file).previous_path
    assert before is not None
    assert synced[synced.index(before) + 1] == pair.get_data_dir("anna").path, (
        "sync the new location before the old one"
    )


def test_pruning_keeps_latest_backups_and_unrelated_files(pair: InMemoryCoop) -> None:
    directory = pair.path / "backups"
    directory.mkdir()
    other = create_backup(pair, "bert", destination=directory)
    (directory / "letter.backup").write_text("mine")
    paths = [create_backup(pair, destination=directory)]
    paths[0].with_name(paths[0].name + ".part").write_text("of a backup that was killed")
    paths += [create_backup(pair, destination=directory) for _ in range(3)]
    assert files.prune_files(paths[-1], 2) == paths[1::-1]
    assert set(directory.iterdir()) == {other, directory / "letter.backup", *paths[2:]}


def test_new_backup_outlives_those_made_while_the_clock_was_ahead(tmp_path: Path) -> None:
    new, future = (tmp_path / f"coopnode-0123abcd-{year}0101-000000000.backup" for year in (2026, 2036))
    new.touch()
    future.touch()
    assert files.prune_files(new, 1) == [future]
    assert list(tmp_path.iterdir()) == [new]


def test_existing_file_and_concurrent_backup_are_rejected(pair: InMemoryCoop) -> None:
    file = create_backup(pair)
    with pytest.raises(InvalidInputError, match="already exists"):
        create_backup(pair, destination=file)
    with files.backup_lock(pair.get_data_dir("anna")), pytest.raises(NodeError, match="Another backup"):
        create_backup(pair)


def test_old_file_keeps_newer_keys(pair: InMemoryCoop) -> None:
    file = create_old_backup(pair)
    pair.run_operation("anna", rpc(RotateKey))
    pair.stop("anna")
    assert restore_backup(pair, file).notes
    anna = pair.start("anna")
    pair.connect("anna")
    pair.publish_listings("anna", {"2": "Rolls"})
    assert pair["bert"].get_titles(anna) == {"1": "Bread", "2": "Rolls"}


def test_old_file_with_old_signing_key_recovers_only_with_the_sheet(pair: InMemoryCoop) -> None:
    file = create_old_backup(pair)
    pair.run_operation("anna", rpc(RotateKey))
    pair.publish_listings("anna", {"2": "Rolls"})
    pair.stop("anna")
    pair.get_data_dir("anna").path.rename(pair.path / "lost")
    assert not restore_backup(pair, file).notes
    anna = pair.start("anna")
    pair.connect("anna")
    assert anna.phase is PublisherPhase.HALTED
    with pytest.raises(NodeError, match="keys are no longer valid"):
        pair.run_operation("anna", rpc(RotateKey))
    pair.run_operation("anna", rpc(RotateKey), recovery_key=get_sheet("anna"))
    pair.connect("anna")
    pair.publish_listings("anna", {"3": "Cake"})
    assert pair["bert"].get_titles(anna) == anna.get_titles() == {"1": "Bread", "3": "Cake"}
    # The rolls may be a thief's, so they wait for `recover`.
    assert anna.context.database.read(fork_report.load_report).is_shut_out


def test_old_file_from_before_recovery_needs_new_recovery_key(pair: InMemoryCoop) -> None:
    recovery_key = get_sheet("anna")
    file = create_old_backup(pair)
    recovery_key = pair.run_operation("anna", rpc(RotateKey), recovery_key=recovery_key)["recovery_key"]
    pair.stop("anna")
    pair.get_data_dir("anna").path.rename(pair.path / "lost")
    restore_backup(pair, file)
    anna = pair.start("anna")
    pair.connect("anna")
    with pytest.raises(NodeError, match="keys are no longer valid"):
        pair.run_operation("anna", rpc(RotateKey))
    pair.run_operation("anna", rpc(RotateKey), recovery_key=recovery_key)
    pair.connect("anna")
    pair.publish_listings("anna", {"2": "Rolls"})
    assert pair["bert"].get_titles(anna) == {"1": "Bread", "2": "Rolls"}


@pytest.mark.on_file
def test_check_refuses_an_old_file_with_an_unknown_schema(pair: InMemoryCoop) -> None:
    sql = "UPDATE _sqlite_migrations SET name = 'v001_baseline_0123abcd' WHERE name LIKE 'v001%'"
    pair["anna"].context.database.write(lambda tx: tx.connection.execute(sql))
    with pytest.raises(IncompatibleSchemaError):
        files.verify_file(create_old_backup(pair), None)


@restores_to_sqlite
def test_backup_with_a_planted_constraint_is_refused(pair: InMemoryCoop) -> None:
    sql = "CREATE UNIQUE INDEX planted ON meta (name, value)"
    pair["anna"].context.database.write(lambda tx: tx.connection.execute(sql))
    file = create_backup(pair)
    pair.stop("anna")
    with pytest.raises(NodeError, match="tables have been altered"):
        restore_backup(pair, file)


def test_schema_cannot_run_a_query(tmp_path: Path) -> None:
    endless = "CREATE TABLE x AS WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT max(n) FROM c"
    with pytest.raises(StorageError), snapshot.open_for_replay(tmp_path / "node.db") as changes:
        changes.create_schema([endless])
