"""Tests for the doctor's local checks and the advice they give."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.backups.models import BackupCopy, BackupProgress
from coopnode.node.runtime.backups.status import save_progress
from coopnode.node.runtime.doctor.data_directory_checks import run_checks
from coopnode.node.runtime.doctor.models import CheckResult, CheckStatus
from coopnode.node.runtime.doctor.repair import repair_data_directory
from coopnode.node.state import keystore
from coopnode.node.storage.image_store import ImageStore, get_image_path
from tests.node.inventory.images import make_image
from tests.support.members import FakeClock, InMemoryCoop, make_environment
from tests.support.randomness import seeded_random_bytes
from tests.support.rpc import rpc


@pytest.fixture
def data_dir(net: InMemoryCoop) -> DataDirectory:
    """Return the data directory of a stopped node that has published a listing."""
    net.create_coop("anna", "bert")
    net.publish_listings("anna", {"bread": "Rye bread"})
    net.stop("anna")
    copy = BackupCopy("bert", "", current_at_ms=net.clock.now_us // 1_000)
    save_progress(net.get_data_dir("anna"), BackupProgress([copy]))
    return net.get_data_dir("anna")


def get_findings(data_dir: DataDirectory, clock: FakeClock, passphrase: str | None = None) -> list[CheckResult]:
    return list(run_checks(data_dir, make_environment(clock, "doctor"), passphrase, None).results)


def get_only_problem(data_dir: DataDirectory, clock: FakeClock, passphrase: str | None = None) -> CheckResult:
    """Return the single finding that reports a problem."""
    (finding,) = [item for item in get_findings(data_dir, clock, passphrase) if item.status is CheckStatus.ERROR]
    assert finding.message.endswith(".")
    return finding


def test_healthy_node_passes_and_is_not_modified(net: InMemoryCoop, data_dir: DataDirectory) -> None:
    before = {path.name: path.read_bytes() for path in data_dir.path.iterdir() if path.is_file()}
    assert {item.status for item in get_findings(data_dir, net.clock)} == {CheckStatus.OK}
    after = {path.name: path.read_bytes() for path in data_dir.path.iterdir() if path.is_file()}
    assert {name: after[name] for name in before} == before


def test_world_readable_key_file_is_reported(net: InMemoryCoop, data_dir: DataDirectory) -> None:
    data_dir.keys.chmod(0o644)
    assert {item.status for item in get_findings(data_dir, net.clock)} == {CheckStatus.OK}, (
        "the directory permissions protect the key file"
    )
    data_dir.path.chmod(0o755)
    finding = get_only_problem(data_dir, net.clock)
    assert finding.message == "Other users on this machine can read the key file."
    assert f"chmod 700 {data_dir.path}" in finding.advice


@pytest.mark.on_file
def test_running_node_can_be_checked(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    findings = get_findings(net.get_data_dir("anna"), net.clock)
    assert [item.component for item in findings if item.status is not CheckStatus.OK] == ["backup"]
    net.publish_listings("anna", {"bread": "Rye bread"})
    assert net["anna"].get_titles() == {"bread": "Rye bread"}


def test_missing_and_corrupt_images_are_reported(net: InMemoryCoop, data_dir: DataDirectory) -> None:
    image_store = ImageStore(data_dir.images)
    name = image_store.add_own_image(make_image())
    net.start("anna")
    lamp = {"title": "Lamp", "images": [name]}
    net.run_operation("anna", rpc(AddListing), sku="lamp", listing=lamp)
    net.stop("anna")
    (finding,) = [item for item in get_findings(data_dir, net.clock) if item.component == "images"]
    assert (finding.status, finding.message) == (
        CheckStatus.OK,
        "Your images: 1, 0.0 MB. Cached images of other members: 0, 0.0 MB.",
    )
    get_image_path(data_dir.images / "own", name.hex()).write_bytes(b"rot")
    assert get_only_problem(data_dir, net.clock).message == "Corrupt images: 1."
    get_image_path(data_dir.images / "own", name.hex()).unlink()
    missing = get_only_problem(data_dir, net.clock)
    assert missing.message == "Products with missing images: 1 (lamp)."
    assert "Upload the image again" in missing.advice


def test_low_disk_space_is_reported(
    net: InMemoryCoop, data_dir: DataDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(DataDirectory, "get_free_bytes", lambda _: 3_000_000)
    finding = get_only_problem(data_dir, net.clock)
    assert finding.message == "Only 3 MB of disk space is free."
    assert "The node will resume automatically" in finding.advice


def test_read_only_data_directory_is_reported(
    net: InMemoryCoop, data_dir: DataDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("os.access", lambda *_: False)
    finding = get_only_problem(data_dir, net.clock)  # The database is still checked.
    assert "is not writable" in finding.message
    assert "mounted read-only" in finding.advice


def test_damaged_or_missing_key_file_is_reported(net: InMemoryCoop, data_dir: DataDirectory) -> None:
    data_dir.keys.write_bytes(data_dir.keys.read_bytes()[:50])
    finding = get_only_problem(data_dir, net.clock)
    assert "keys.json is damaged. Restore it from your backup." in finding.message
    assert not finding.is_repairable
    data_dir.keys.unlink()
    assert "is missing" in get_only_problem(data_dir, net.clock).message


def test_encrypted_keys_are_checked_with_passphrase(net: InMemoryCoop, data_dir: DataDirectory) -> None:
    keystore.save_keys(
        data_dir.keys, keystore.load_keys(data_dir.keys, None), "open sesame", seeded_random_bytes("sealing")
    )
    assert {item.status for item in get_findings(data_dir, net.clock)} == {CheckStatus.OK}
    assert {item.status for item in get_findings(data_dir, net.clock, "open sesame")} == {CheckStatus.OK}
    assert "Wrong passphrase" in get_only_problem(data_dir, net.clock, "open").message


def test_invalid_settings_are_reported(net: InMemoryCoop, data_dir: DataDirectory) -> None:
    data_dir.config.write_text("port = 'x'")
    assert "config.toml" in get_only_problem(data_dir, net.clock).advice


def test_missing_database_is_reported(net: InMemoryCoop, data_dir: DataDirectory) -> None:
    data_dir.database.unlink()
    assert "coopnode recover" in get_only_problem(data_dir, net.clock).advice
    data_dir.high_water.unlink()
    states = {item.status for item in get_findings(data_dir, net.clock)}
    assert states == {CheckStatus.OK, CheckStatus.NOTE}, "a node that never ran has no database"


def test_database_restored_from_backup_is_noted(net: InMemoryCoop, data_dir: DataDirectory, tmp_path: Path) -> None:
    shutil.copy(data_dir.database, tmp_path / "old.db")
    net.start("anna")
    net.connect("anna")
    net.clock.tick()
    net.publish_listings("anna", {"bread": "Better bread"})
    net.stop("anna")
    shutil.copy(tmp_path / "old.db", data_dir.database)
    (finding,) = [item for item in get_findings(data_dir, net.clock) if item.status is CheckStatus.NOTE]
    assert "restored from a backup" in finding.message


def test_clock_behind_is_reported(net: InMemoryCoop, data_dir: DataDirectory) -> None:
    finding = get_only_problem(data_dir, FakeClock(net.clock.now_us - 7_200_000_000))
    assert finding.message == "The system clock is 2.0 hours behind the last item that this node received."


def test_damaged_search_index_is_reported_and_removed(net: InMemoryCoop, data_dir: DataDirectory) -> None:
    (data_dir.index / "tantivy").mkdir(parents=True)
    (data_dir.index / "format").write_text("another")
    assert run_checks(data_dir, make_environment(net.clock, "doctor"), None, None).is_healthy, "just after an upgrade"
    (data_dir.index / "format").write_bytes(b"\xff")
    finding = get_only_problem(data_dir, net.clock)
    assert finding.is_repairable
    report = run_checks(data_dir, make_environment(net.clock, "doctor"), None, None)
    assert repair_data_directory(data_dir, report, make_environment(net.clock, "doctor")).set_aside_dir is None
    assert not data_dir.index.exists()


def test_database_check_times_out(net: InMemoryCoop, data_dir: DataDirectory) -> None:
    env = make_environment(net.clock, "doctor")
    (finding,) = [item for item in run_checks(data_dir, env, None, -1).results if item.status is CheckStatus.NOTE]
    assert "coopnode doctor --full" in finding.advice
