"""This version keeps the promise in docs/reference/compatibility.md to every stored release."""

from __future__ import annotations

import json
import lzma
import sqlite3
import tarfile
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from coopnode import __version__
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.cli.replaced_commands import REPLACED_COMMANDS
from coopnode.node.runtime.backups import upgrade
from coopnode.node.state.keystore import parse_recovery_key
from coopnode.node.storage import open_database
from coopnode.node.storage.change_log import ChangeLog
from coopnode.node.storage.migrations import DEFINITIONS_TABLE, MIGRATIONS
from tests.compatibility.clock import fixture_clock
from tests.compatibility.contract import ContractComparison, build_contracts, drop_new_fields, drop_replaced_commands
from tests.compatibility.freeze import PASSPHRASE, RELEASES
from tests.support.backups import read_single_copy
from tests.support.cli_runner import NodeCli

pytestmark = pytest.mark.on_file
every_release = pytest.mark.parametrize("release", sorted(RELEASES.iterdir()), ids=lambda path: path.name)


@pytest.fixture
def stored(release: Path, tmp_path: Path) -> Iterator[Path]:
    """A release's unpacked files, an hour after they were made."""
    with tarfile.open(release / "node.tar.xz") as archive:
        for entry in archive:
            path = tmp_path / entry.name
            file = archive.extractfile(entry)
            assert file is not None
            path.parent.mkdir(0o700, parents=True, exist_ok=True)
            path.touch(0o600)
            path.write_bytes(file.read())
    with fixture_clock(hours_later=1):
        yield tmp_path


def test_released_version_has_fixtures() -> None:
    assert "dev" in __version__ or (RELEASES / __version__).is_dir(), "run: python -m tests.compatibility.freeze"


@every_release
def test_every_schema_change_is_a_new_migration(release: Path, stored: Path) -> None:
    edited = set((release / "migrations.txt").read_text().split()) - {migration.__name__ for migration in MIGRATIONS}
    assert not edited, "add a migration instead; see docs/development/testing.md#compatibility"
    schemas = []
    for path in (stored / "home/node.db", stored / "new.db"):
        with closing(open_database(path)) as database:
            statements = database.read(lambda tx: ChangeLog(tx.connection).list_schema())
        schemas.append({"".join(sql.split()) for sql in statements if "_sqlite_migrations" not in sql})
    assert schemas[0] == schemas[1]


@every_release
def test_later_migrations_allow_a_rollback(release: Path, tmp_path: Path) -> None:
    open_database(tmp_path / "node.db").close()
    with closing(sqlite3.connect(tmp_path / "node.db")) as connection:
        rows = connection.execute(f"SELECT name FROM _sqlite_migrations EXCEPT SELECT name FROM {DEFINITIONS_TABLE}")
        assert {name for (name,) in rows} <= set((release / "migrations.txt").read_text().split()), "not additive"
        if release.name.startswith("0.3."):
            altering = connection.execute(f"SELECT name FROM {DEFINITIONS_TABLE} WHERE statements LIKE '%ALTER TABLE%'")
            assert not altering.fetchall(), "release 0.3 refuses to start with added columns: use a new table"


@every_release
@pytest.mark.parametrize("source", ["", "{}/mill.backup", "--from={}/store"], ids=["directory", "file", "continuous"])
def test_stored_shop_and_chain_are_intact(release: Path, stored: Path, source: str) -> None:
    expected = json.loads((stored / "expected.json").read_text())
    node = NodeCli(stored / "restored" if source else stored)
    if source:
        needs_passphrase = release.name.startswith("0.3.") and not source.startswith("--from")
        environment = {"COOPNODE_PASSPHRASE": PASSPHRASE} if needs_passphrase else {}
        result = node.invoke("restore", source.format(stored), stdin=expected["recovery_key"], **environment)
        assert result.exit_code == 0, result.output
    for command, output in expected["outputs"].items():
        assert drop_new_fields(node.run_json(*command.split()), output) == output, command
    assert int(node.run_json("stock", "show", "flour")["quantity"]) == 40 - 1 - 2
    assert node.run_json("search", "flour")["total"] == 1
    node.run_json("minutes", "verify")


@every_release
def test_backup_before_the_upgrade_has_every_table_that_the_release_backs_up(stored: Path) -> None:
    """It restores that backup itself, and cannot derive what later releases leave out."""
    seed = parse_recovery_key(json.loads((stored / "expected.json").read_text())["recovery_key"])
    data_dir = DataDirectory(stored / "home")
    upgrade.backup_before_upgrade(data_dir, None, Environment())
    for copy in upgrade.list_upgrade_backups(data_dir):
        assert list_backed_up_tables(stored / "store", seed) <= list_backed_up_tables(copy, seed)


def list_backed_up_tables(store: Path, seed: bytes) -> set[str]:
    database = store / "rows.db"
    read_single_copy(store, seed, database)
    with closing(sqlite3.connect(database)) as connection:
        tables = connection.execute("SELECT name FROM sqlite_master WHERE type = 'table'").fetchall()
        return {name for (name,) in tables if connection.execute(f"SELECT 1 FROM {name}").fetchone()}


@every_release
def test_api_commands_and_settings_are_only_extended(release: Path) -> None:
    for name, contract in build_contracts().items():
        frozen = json.loads(lzma.decompress((release / f"{name}.json.xz").read_bytes()))
        if name == "cli" and release.name.startswith("0.3."):
            drop_replaced_commands(frozen)
        assert ContractComparison(frozen, contract).list_breaks() == []


@pytest.mark.parametrize("old", REPLACED_COMMANDS)
def test_replaced_command_says_what_to_do(old: str, tmp_path: Path) -> None:
    result = NodeCli(tmp_path).invoke(*old.split())
    assert result.exit_code == 2
    assert REPLACED_COMMANDS[old] in result.output


@pytest.mark.parametrize(
    ("change", "breaks_request", "breaks_response"),
    [
        ({"description": "Reworded"}, False, False),
        ({"properties": {"title": {"type": "string"}, "new": {}}}, False, False),
        ({"properties": {}}, True, True),
        ({"properties": {"title": {"type": "integer"}}}, True, True),
        ({"properties": {"title": {"type": "string", "maxLength": 5}}}, True, False),
        ({"required": ["title", "new"]}, True, False),
        ({"required": []}, False, True),
    ],
)
def test_comparison_notices_breaking_changes(change: Any, *, breaks_request: bool, breaks_response: bool) -> None:
    schema = {"description": "An item", "properties": {"title": {"type": "string"}}, "required": ["title"]}
    for place, is_breaking in (("requestBody", breaks_request), ("responses", breaks_response)):
        old, new = (
            {"paths": {"/items": {"post": {place: {"$ref": f"#/components/{name}"}}}}, "components": {name: value}}
            for name, value in (("Item", schema), ("Renamed", schema | change))
        )
        assert bool(ContractComparison(old, new).list_breaks()) == is_breaking
