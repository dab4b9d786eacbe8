"""Tests for the replication and expiry of requests for quotation."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from coopnode.modules.rfqs import postings as rfqs
from coopnode.modules.rfqs.rpc_schemas import AddRfq
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import RFQ
from coopnode.protocol.encoding import encode
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop

pytestmark = pytest.mark.quick


def visible_rfqs(context: NodeContext) -> list[tuple[str, str]]:
    def read(tx: Transaction) -> Any:
        return rfqs.list_rfqs(tx, context, CatalogReader(tx, context))

    return [(rfq.member_name, rfq.title) for rfq in context.database.read(read)]


def test_rfq_is_visible_until_it_expires(tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    anna, bert = coop.create("Anna", "Bert")
    anna.run_operation(rpc(AddRfq), item="200 kg rye", days=2)
    coop.clock.ahead_ms += 1_000
    bert.run_operation(rpc(AddRfq), item="a plough", days=30)
    coop.sync()
    assert visible_rfqs(bert.context) == visible_rfqs(anna.context) == [("Bert", "plough"), ("Anna", "rye")]
    coop.clock.ahead_ms += 2 * 86_400_000
    assert visible_rfqs(anna.context) == [("Bert", "plough")]
    coop.close()


def test_invalid_rfq_record_is_ignored(tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    (anna,) = coop.create("Anna")
    future_rfq = {"title": "From tomorrow", "updated_at_ms": 2**52}
    anna.publish_records(
        [
            (RFQ, b"1", encode({"title": 1})),
            (RFQ, b"\xff", records.encode_record(RFQ, b"\xff", future_rfq)),
            (RFQ, b"2", records.encode_record(RFQ, b"2", future_rfq)),
        ]
    )
    assert visible_rfqs(anna.context) == [("Anna", "From tomorrow")]
    (rfq,) = anna.context.database.read(lambda tx: rfqs.list_rfqs(tx, anna.context, CatalogReader(tx, anna.context)))
    assert rfq.updated_at_ms <= anna.context.env.now_ms(), "future timestamps are clamped to now"
    coop.close()
