"""How often an order waits for the PostgreSQL server."""

from __future__ import annotations

import sys
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.storage import database
from tests.support import postgres
from tests.support.order_environment import FLOUR
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, running_node

MAX_ROUND_TRIPS = 175
SKUS = ("flour", "salt", "yeast")
ORDERS = 10
"""psycopg prepares a statement on its sixth use, in a round trip of its own."""


@pytest.mark.skipif(sys.platform != "linux", reason="psycopg can trace only on Linux")
async def test_writer_round_trips_for_an_order_of_three_lines(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(database, "Database", postgres.get_server().open_database)
    counts = []
    with closing(LocalCoop(tmp_path)) as coop:
        (anna,) = coop.create("Anna")
        order = {
            "member": anna.context.member_id.hex(),
            "items": [{"sku": sku, "quantity": 1} for sku in SKUS],
            "max_total": {"minor": 10_000, "currency": "EUR"},
        }
        writer: Any = anna.context.database.write(lambda tx: tx.connection)
        libpq = writer._driver._connection.pgconn
        async with running_node(anna) as node:
            for sku in SKUS:
                await node.perform(rpc(AddListing), sku=sku, listing=FLOUR, quantity_milli=50_000)
            for _ in range(ORDERS):
                with (tmp_path / "trace").open("wb") as trace:
                    await node.node.write(lambda _: libpq.trace(trace.fileno()))
                    body = {"orders": [order], "customer": {"name": "Guest"}}
                    response = await node.request("POST", "/api/v1/checkout", json=body)
                    await node.node.write(lambda _: libpq.untrace())
                assert response.json()["orders"][0]["status"] == "accepted"
                counts.append((tmp_path / "trace").read_bytes().count(b"ReadyForQuery"))
    assert 0 < min(counts) <= MAX_ROUND_TRIPS  # the least, because background tasks share the writer
