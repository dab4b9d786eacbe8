"""Call every table method with the same random arguments on both engines and compare the results.

This catches SQL that only SQLite accepts. Catalogs have their own tests, which run on both engines.
"""

from __future__ import annotations

import inspect
import random
import re
import types
import typing
from collections import Counter
from collections.abc import Callable, Collection, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import fields, is_dataclass
from datetime import date
from enum import Enum
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.features import Manifest, list_manifests
from coopnode.common.i18n import Message
from coopnode.node.storage import Database, RejectedValueError, StorageError, Transaction, open_database
from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.import_draft import ImportDraft
from coopnode.node.storage.rows import ROW_MAPPINGS
from coopnode.node.storage.table_layouts import get_table_layouts
from coopnode.node.storage.tables import inventory
from coopnode.node.storage.tables.messages import MAX_INT64
from coopnode.node.storage.tables.pending_edits import EditBlock
from coopnode.node.storage.trie.chunk_rows import hash_key
from coopnode.protocol.errors import ProtocolError
from coopnode.shop.orders.tables import orders
from tests.support import postgres

STEPS = 2_000
AMOUNTS = (0, 1, 2, 3, 7, 202612, 1_800_000_000_000)
NAMES = ("", "a", "B", "open", "Mühle", "listing", "buyer", "seller", "guest", "pending", "100 %")
EXCLUDED = {"catalogs"}
UNORDERED_METHODS = {
    "CollectingTable.list_accounts",
    "CompanyTable.list_user_ids",
    "FeedSaleTable.list_unreported",
    "GoalRoomTable.list_entries",
    "GoalRoomTable.list_rooms_with_entries",
    "gossip_items.list_evidence",
    "messages.list_due_recipients",
    "messages.list_ids_with_member",
    "OrderTable.find_by_reference",
    "OrderTable.list_counterparties",
    "OrderTable.list_expired_guest_orders",
    "pending_edits.iter_all",
    "relay.list_keys",
    "SessionTable.list_all",
    "ShoppingTable.list_all",
}
"""Methods whose callers treat the result as a set or ignore the order of ties."""
ROW_ID_METHODS = {
    "audit_log.count",
    "audit_log.list_entries",
    "messages.add",
    "messages.list_after",
    "messages.get_last_seq",
    "own_heads.add",
    "own_heads.find_before",
    "own_heads.find_by_prefix",
    "own_heads.get_last_position",
}
"""Methods that expose row IDs. PostgreSQL skips the IDs of rolled-back rows."""
FIXED_ARGUMENTS = {"first_seq": 0, "seq": 0, "position": 0, "notification_id": 2**40, "pair": (b"a", b"b")}
"""Fixed values for parameters that take row IDs or a fixed number of items."""
SORT_ORDERS = {"OrderTable.search": orders.SORT_ORDERS, "inventory.search": inventory.SORT_ORDERS}


@cache
def load_feature_tables() -> list[type[FeatureTable]]:
    """Import the table accessors of all shop features and modules, and return those that are not mere base classes."""
    table_types = []
    for feature in list_manifests():
        for path in sorted([*feature.directory.rglob("tables.py"), *feature.directory.rglob("tables/*.py")]):
            file = feature.import_file(".".join(path.relative_to(feature.directory).with_suffix("").parts))
            for _, kind in inspect.getmembers(file, inspect.isclass):
                if kind.__module__ == file.__name__ and issubclass(kind, FeatureTable):
                    table_types.append(kind)
    return [kind for kind in table_types if not kind.__subclasses__()]


def list_tables(tx: Transaction) -> dict[str, object]:
    """Return the node's table accessors by attribute name, and those of the features by class name."""
    tables = {name: table for name, table in vars(tx).items() if type(table).__name__.endswith("Table")}
    return tables | {kind.__name__: tx.table(kind) for kind in load_feature_tables()}


def list_table_methods(tx: Transaction) -> dict[str, Callable[..., Any]]:
    """Return all public table methods by qualified name, such as `meta.get`."""
    table_types = {name: type(table) for name, table in list_tables(tx).items()}
    assert len(table_types) > 44
    assert {"meta", "OrderTable", "UserTable", "BuyerUserTable", "FeedSaleTable"} <= table_types.keys()
    return {
        f"{table}.{name}": method
        for table, kind in table_types.items()
        if table not in EXCLUDED
        for name, method in inspect.getmembers(kind, inspect.isfunction)
        if not name.startswith("_")
    }


def random_value(kind: Any, rng: random.Random) -> Any:
    """Return a random value of the given type."""
    origin = typing.get_origin(kind)
    type_args = typing.get_args(kind)
    if kind is date:
        return date(2027, 1, rng.randint(1, 3))
    if origin in (typing.Union, types.UnionType):
        return random_value(rng.choice(type_args), rng)
    if origin is tuple:
        if type_args[-1] is Ellipsis:
            return tuple(random_value(type_args[0], rng) for _ in range(rng.randrange(3)))
        return tuple(random_value(item, rng) for item in type_args)
    if origin in (Iterable, Sequence, Collection, Container, list):
        return [random_value(type_args[0], rng) for _ in range(rng.randrange(4))]
    if origin is frozenset:
        return frozenset(random_value(type_args[0], rng) for _ in range(rng.randrange(4)))
    if origin in (Mapping, dict):
        return {random_value(type_args[0], rng): random_value(type_args[1], rng) for _ in range(2)}
    if kind is types.NoneType:
        return None
    if kind is bool:
        return rng.random() < 0.5
    if kind is int:
        return rng.choice(AMOUNTS)
    if kind in (str, Any):
        return rng.choice(NAMES)
    if kind is Message:
        return Message("{name}", name=rng.choice(NAMES))
    if kind is Manifest:
        return rng.choice(list_manifests())
    if kind is EditBlock:
        keys = sorted(set(random_value(list[bytes], rng)), key=hash_key)
        return EditBlock(keys, [random_value(bytes | None, rng) for _ in keys])
    if kind is bytes:
        return bytes([rng.randrange(4)]) * 32
    if isinstance(kind, type) and issubclass(kind, Enum):
        return rng.choice(list(kind))
    hints = typing.get_type_hints(kind)
    names = [item.name for item in fields(kind)] if is_dataclass(kind) else list(hints)
    values = {name: random_value(hints[name], rng) for name in names}
    if kind is inventory.InventoryFilter:
        values["stock"] = rng.choice(["", *inventory.STOCK_CONDITIONS])
    if "job_id" in values:
        values["job_id"] = 0
    return kind(**values)


def call_method(store: Database, name: str, arguments: dict[str, Any]) -> Any:
    """Return the call's result, or the type of the exception that it raises."""
    table, method = name.split(".")

    def call(tx: Transaction) -> Any:
        value = getattr(list_tables(tx)[table], method)(**arguments)
        return list(value) if isinstance(value, Iterator) else value

    try:
        result = store.write_unsynced(call)
    except (RejectedValueError, StorageError, ProtocolError, TypeError, ValueError, LookupError) as error:
        return type(error)
    if name.startswith(("jobs.", "PunchOutTable.")):
        return re.sub(r"job_id=\d+|payload=b'{.*?}'|key='[^']* \d+'", "", repr(result))  # these hold row IDs
    if name in ROW_ID_METHODS:
        return len(result) if isinstance(result, list) else None
    return sorted(result, key=repr) if name in UNORDERED_METHODS else result


@pytest.mark.parametrize("seed", range(2))
def test_sqlite_and_postgres_return_same_results(tmp_path: Path, seed: int) -> None:
    stores = (open_database(tmp_path / "node.db"), postgres.get_server().open_database(tmp_path / "hub"))
    rng = random.Random(seed)
    all_methods = stores[0].read(list_table_methods)
    successes = Counter[str]()
    for step in range(5 * STEPS):
        # Some methods succeed only with an existing key, which can take more steps to hit.
        if step >= STEPS and all(successes[name] for name in all_methods):
            break
        name = rng.choice(list(all_methods)) if step >= len(all_methods) else list(all_methods)[step]
        hints = typing.get_type_hints(all_methods[name])
        hints.pop("return", None)
        if hints.pop("filters", None):
            hints["kind"] = str
        has_draft = hints.pop("draft", None)
        arguments = {item: FIXED_ARGUMENTS.get(item, random_value(kind, rng)) for item, kind in hints.items()}
        if has_draft:
            draft = arguments["draft"] = ImportDraft(tmp_path / f"draft{step}")
            draft.add(("listing", key, b"") for key in random_value(list[bytes], rng))
        if name == "own_heads.list_changes":  # a range of row IDs
            arguments = {"after": 0, "until": MAX_INT64}
        if name in SORT_ORDERS:
            arguments["sort"] = rng.choice(list(SORT_ORDERS[name]))
        sqlite_result, postgres_result = (call_method(store, name, arguments) for store in stores)
        assert sqlite_result == postgres_result, (name, arguments)
        successes[name] += not isinstance(sqlite_result, type)
    for store in stores:
        store.close()
    assert {name for name in all_methods if not successes[name]} == set()


def test_row_types_match_their_tables() -> None:
    load_feature_tables()
    assert orders.OrderRow in ROW_MAPPINGS
    for row_type, mapping in ROW_MAPPINGS.items():
        layout = get_table_layouts()[mapping.table]
        assert mapping.key == layout.primary_key, row_type
        assert mapping.fields.keys() <= set(layout.columns), row_type
