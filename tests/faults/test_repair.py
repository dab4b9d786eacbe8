"""Tests for detecting database corruption and repairing it from salvaged rows and peers."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NodeError
from coopnode.node.runtime.doctor.models import CheckStatus
from coopnode.node.runtime.doctor.repair import repair_data_directory
from coopnode.node.state.high_water_mark import load_mark
from coopnode.node.state.publisher import NUMBER_SERIES_KEY
from coopnode.node.storage import StorageError, Transaction, integrity, open_database
from coopnode.node.storage.database import PAGE_BYTES
from coopnode.node.storage.salvage import salvage_database
from tests.faults.disk_corruption import (
    CORRUPTIONS,
    VICTIM,
    CoopSnapshot,
    Rng,
    capture_state,
    diagnose,
    get_stock,
    run_trial,
)
from tests.support.members import InMemoryCoop, make_environment, make_listing_row, open_member

pytestmark = pytest.mark.on_file


@pytest.fixture(scope="module")
def scenario(tmp_path_factory: pytest.TempPathFactory) -> CoopSnapshot:
    return CoopSnapshot.create(tmp_path_factory.mktemp("disks") / "scene")


@pytest.fixture
def data_dir(scenario: CoopSnapshot, tmp_path: Path) -> DataDirectory:
    return scenario.copy(tmp_path / "copy")


def run_sql(data_dir: DataDirectory, *statements: str) -> None:
    with sqlite3.connect(data_dir.database) as database:
        for statement in statements:
            database.execute(statement)
    database.close()


@pytest.mark.parametrize("corruption", CORRUPTIONS)
def test_acknowledged_data_survives_repair(scenario: CoopSnapshot, tmp_path: Path, corruption: str) -> None:
    assert {run_trial(scenario, tmp_path / str(seed), corruption, seed) for seed in range(3)} <= {
        "repaired",
        "harmless",
    }


def test_data_is_lost_without_repair(scenario: CoopSnapshot, tmp_path: Path) -> None:
    """Control for the previous test."""
    # What a single cut hits depends on the layout of the pages.
    outcomes = (run_trial(scenario, tmp_path / str(seed), "cut", seed, repair=False) for seed in range(3))
    assert any(outcome not in ("repaired", "harmless") for outcome in outcomes)


def test_healthy_data_directory_is_not_modified(scenario: CoopSnapshot, data_dir: DataDirectory) -> None:
    before = data_dir.database.read_bytes()
    report = diagnose(data_dir, scenario.clock)
    assert report.is_healthy, report.results
    assert repair_data_directory(data_dir, report, make_environment(scenario.clock, "doctor")).messages == ()
    assert data_dir.database.read_bytes() == before


def test_changes_during_the_check_are_not_taken_for_damage(
    scenario: CoopSnapshot, data_dir: DataDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A running node publishes between the reading of a catalog's head and that of its records."""
    member = open_member(data_dir, scenario.clock, VICTIM)
    matches_head = integrity._matches_head

    def publish(tx: Transaction) -> None:
        tx.pending_edits.add([make_listing_row("late", "Late")])
        member.context.publish(tx)

    def publish_first(*arguments: Any) -> bool:
        member.context.write_offline(publish)
        return matches_head(*arguments)

    monkeypatch.setattr(integrity, "_matches_head", publish_first)
    scenario.clock.tick(1)
    report = diagnose(data_dir, scenario.clock)
    assert member.get_titles()["late"] == "Late"
    member.close()
    assert not report.errors


@pytest.mark.parametrize(
    ("subject", "statement"),
    [
        ("signed_items", "UPDATE messages SET data = CAST(substr(data, 1, 70) || x'00' || substr(data, 72) AS BLOB)"),
        ("signed_items", "UPDATE messages SET private = CAST(substr(private, 1, 20) || x'00' AS BLOB)"),
        ("signed_items", "UPDATE gossip_items SET data = CAST(x'00' || substr(data, 2) AS BLOB) WHERE kind = 'heads'"),
        ("signed_items", "UPDATE messages SET thread = zeroblob(16) WHERE id = 1"),
        ("signed_items", "UPDATE messages SET author = zeroblob(20) WHERE id = 1"),
        ("signed_items", "UPDATE messages SET number = 99 WHERE id = 1"),
        ("chain", "UPDATE blocks SET data = CAST(substr(data, 1, 200) AS BLOB) WHERE slot = 1"),
        ("catalogs", "UPDATE chunk_entries SET entries = CAST(x'00' || substr(entries, 2) AS BLOB)"),
        ("catalogs", "DELETE FROM chunk_bodies"),
        ("database", "INSERT INTO import_blobs VALUES (1, x'00')"),
    ],
)
def test_logical_corruption_is_found_by_signatures_and_hashes(
    scenario: CoopSnapshot, data_dir: DataDirectory, subject: str, statement: str
) -> None:
    run_sql(data_dir, statement)
    report = diagnose(data_dir, scenario.clock)
    problems = [item for item in report.results if item.status is CheckStatus.ERROR]
    assert subject in {item.component for item in problems}
    assert all(item.is_repairable and "coopnode recover" in item.advice for item in problems)
    result = repair_data_directory(data_dir, report, make_environment(scenario.clock, "doctor"))
    assert result.set_aside_dir is not None
    assert (result.set_aside_dir / data_dir.database.name).exists(), "the damaged database may hold the only copy"
    assert diagnose(data_dir, scenario.clock).is_healthy


@pytest.mark.parametrize("name", ["messages", "peer_cursors"])
def test_schema_that_is_no_longer_text_is_repaired(scenario: CoopSnapshot, data_dir: DataDirectory, name: str) -> None:
    damage = f"UPDATE sqlite_master SET sql = 'CREATE ' || x'da20' || sql WHERE name = '{name}'"
    run_sql(data_dir, "PRAGMA writable_schema = ON", damage)
    with pytest.raises(StorageError, match="is corrupt"):
        open_database(data_dir.database)
    report = diagnose(data_dir, scenario.clock)
    assert not report.is_healthy
    repair_data_directory(data_dir, report, make_environment(scenario.clock, "doctor"))
    market = scenario.start_nodes(data_dir.path.parent)
    assert capture_state(market, scenario.orders) == scenario.expected
    market.net.close()


def test_damaged_list_of_migrations_is_not_taken_for_another_version(
    scenario: CoopSnapshot, data_dir: DataDirectory
) -> None:
    content = data_dir.database.read_bytes()
    data_dir.database.write_bytes(content.replace(b"v001_baseline", b"x001_baseline"))  # out of order in its index
    report = diagnose(data_dir, scenario.clock)
    assert [error.is_repairable for error in report.errors] == [True]
    repair_data_directory(data_dir, report, make_environment(scenario.clock, "doctor"))
    market = scenario.start_nodes(data_dir.path.parent)
    assert capture_state(market, scenario.orders) == scenario.expected
    market.net.close()


def test_chain_is_fetched_again_after_its_start_is_lost(scenario: CoopSnapshot, data_dir: DataDirectory) -> None:
    run_sql(data_dir, "DELETE FROM blocks WHERE slot < 2", "DELETE FROM chunk_bodies")
    repair_data_directory(data_dir, diagnose(data_dir, scenario.clock), make_environment(scenario.clock, "doctor"))
    market = scenario.start_nodes(data_dir.path.parent)
    assert capture_state(market, scenario.orders) == scenario.expected
    market.net.close()


@pytest.mark.parametrize(
    "tables",
    [
        ["stock_reservations"],
        ["messages", "orders", "stock_reservations"],
        ["messages", "chunk_bodies", "recent_records"],
        ["stock_reservations", "chunk_bodies", "recent_records"],
    ],
    ids=" and ".join,
)
def test_no_sale_is_deducted_twice(scenario: CoopSnapshot, data_dir: DataDirectory, tables: list[str]) -> None:
    run_sql(data_dir, *(f"DELETE FROM {table}" for table in tables), "INSERT INTO import_blobs VALUES (1, x'00')")
    repair_data_directory(data_dir, diagnose(data_dir, scenario.clock), make_environment(scenario.clock, "doctor"))
    market = scenario.start_nodes(data_dir.path.parent)
    assert get_stock(market) == ["40", "50"]  # 1, 2, 3 and 4 of 50 are sold
    assert capture_state(market, scenario.orders) == scenario.expected
    market.net.close()


@pytest.mark.timeout(60)
@pytest.mark.parametrize("spacing", [1, 10**12])
def test_salvage_loses_only_the_rows_of_a_damaged_page(tmp_path: Path, spacing: int) -> None:
    source = tmp_path / "damaged.db"
    open_database(source).close()
    blobs = {number * spacing: b"blob %03d " % number * 10 for number in range(1, 100)}
    with closing(sqlite3.connect(source)) as database, database:
        database.executemany("INSERT INTO import_blobs VALUES (?, ?)", blobs.items())
    content = bytearray(source.read_bytes())
    start = content.index(blobs[50 * spacing]) // PAGE_BYTES * PAGE_BYTES
    content[start : start + PAGE_BYTES] = bytes(PAGE_BYTES)
    source.write_bytes(content)

    intact_count = sum(blob in content for blob in blobs.values())
    assert 80 < intact_count < len(blobs)
    assert salvage_database(source, tmp_path / "salvaged.db")["import_blobs"] == intact_count


def test_own_catalog_is_recovered_without_peers(tmp_path: Path) -> None:
    """Only the damaged records of a damaged chunk may be lost, because no peer has a copy of the others."""
    net = InMemoryCoop(tmp_path)
    net.create_coop("anna")
    net.publish_listings("anna", {"a": "Apples", "b": "Bread"})
    before = net["anna"].version
    net.stop("anna")
    directory = net.get_data_dir("anna")
    run_sql(directory, "UPDATE chunks SET hash = x'00'")
    report = diagnose(directory, net.clock)
    assert "Your own catalog is affected" in " ".join(item.message for item in report.results)
    repair_data_directory(directory, report, make_environment(net.clock, "doctor"))
    net.clock.tick()
    net.start("anna")
    net.run_checks("anna")
    assert net["anna"].get_titles() == {"a": "Apples", "b": "Bread"}
    assert net["anna"].version > before, "a version must never be reused"
    net.close()


@pytest.mark.parametrize("newer", ["peer", "disk"])
def test_repair_keeps_the_newer_records(tmp_path: Path, newer: str) -> None:
    net = InMemoryCoop(tmp_path)
    net.create_coop("anna", "bert")
    net.publish_listings("anna", {"a": "Apples", "b": "Bread"})
    net.deliver_all()
    net.back_up("anna", "image")
    net.start("anna")
    if newer == "disk":
        net.stop("bert")
    net.clock.tick()
    net.publish_listings("anna", {"a": "Apricots", "c": "Cheese"})
    net.deliver_all()
    net.stop("anna")
    if newer == "peer":
        net.stop("bert")
        net.restore("anna", "image")

    directory = net.get_data_dir("anna")
    run_sql(directory, "DELETE FROM chunk_entries")
    net.clock.tick()
    repair_data_directory(directory, diagnose(directory, net.clock), make_environment(net.clock, "doctor"))
    net.start("anna")
    net.publish_listings("anna", {"b": "Buns"})
    net.start("bert")
    net.connect("anna", "bert")
    net.run_checks("anna")
    assert net["anna"].get_titles() == {"a": "Apricots", "b": "Buns", "c": "Cheese"}
    net.close()


def test_lost_high_water_mark_counts_as_a_restore(scenario: CoopSnapshot, data_dir: DataDirectory) -> None:
    data_dir.high_water.write_text("{")
    report = diagnose(data_dir, scenario.clock)
    (finding,) = [item for item in report.results if item.component == "high_water_mark"]
    assert finding.status is CheckStatus.NOTE
    assert "Start the node" in finding.advice
    run_sql(data_dir, "DELETE FROM chunk_bodies")
    repair_data_directory(data_dir, diagnose(data_dir, scenario.clock), make_environment(scenario.clock, "doctor"))
    assert load_mark(data_dir.high_water) is not None
    shop = open_member(data_dir, scenario.clock, "again")
    assert shop.phase.value == "ready"
    assert shop.context.database.read(lambda tx: tx.meta.get_int(NUMBER_SERIES_KEY))
    shop.close()


def test_database_from_newer_version_is_not_modified(scenario: CoopSnapshot, data_dir: DataDirectory) -> None:
    run_sql(
        data_dir,
        "INSERT INTO _sqlite_migrations (migration_set, name, applied_at) VALUES ('coopnode', 'm999', '2099')",
    )
    report = diagnose(data_dir, scenario.clock)
    (problem,) = [item for item in report.results if item.status is CheckStatus.ERROR]
    assert "newer version of coopnode" in problem.message
    assert not problem.is_repairable
    assert repair_data_directory(data_dir, report, make_environment(scenario.clock, "doctor")).messages == ()


def test_repair_without_keys_or_disk_space_changes_nothing(
    scenario: CoopSnapshot, data_dir: DataDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    run_sql(data_dir, "DELETE FROM chunk_bodies")
    before = data_dir.database.read_bytes()
    report = diagnose(data_dir, scenario.clock)
    monkeypatch.setattr(DataDirectory, "get_free_bytes", lambda _: 1_000)
    with pytest.raises(NodeError, match="MB of free disk space"):
        repair_data_directory(data_dir, report, make_environment(scenario.clock, "doctor"))
    data_dir.keys.write_text("{")
    with pytest.raises(NodeError, match="key file"):
        repair_data_directory(data_dir, diagnose(data_dir, scenario.clock), make_environment(scenario.clock, "doctor"))
    assert data_dir.database.read_bytes() == before


def test_unreadable_database_is_recreated(scenario: CoopSnapshot, tmp_path: Path) -> None:
    copy = tmp_path / "copy"
    directory = scenario.copy(copy)
    directory.database.write_bytes(Rng(1).randbytes(50_000))
    report = diagnose(directory, scenario.clock)
    assert "is unreadable" in " ".join(item.message for item in report.results)
    actions = repair_data_directory(directory, report, make_environment(scenario.clock, "doctor")).messages
    assert "a new database was created" in " ".join(actions)
    assert "coopnode coop join INVITATION" in " ".join(actions)
    market = scenario.start_nodes(copy)
    assert market.net[VICTIM].get_titles() == scenario.expected[VICTIM]["listings"][0], (
        "the buyer had replicated all listings"
    )
    market.net.close()


def test_open_error_suggests_repair(data_dir: DataDirectory, scenario: CoopSnapshot) -> None:
    data_dir.database.write_bytes(b"no database at all" * 1_000)
    with pytest.raises(StorageError, match="coopnode recover"):
        open_member(data_dir, scenario.clock, "spoilt")
