"""Publish and list treasury records directly, bypassing the operations."""

from __future__ import annotations

from typing import Any

from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from tests.support.members import InMemoryCoop


def publish_rows(net: InMemoryCoop, by: str, *rows: tuple[str, bytes, Any]) -> None:
    """Publish records that an honest node would not."""
    net.run_operation(by, lambda tx, context: own_records.publish_records(tx, context, rows))


def get_record_keys(net: InMemoryCoop, name: str, collection: str) -> list[bytes]:
    def read(tx: Transaction, context: NodeContext) -> list[bytes]:
        return list(own_records.get_own_records(tx, context, collection))

    return net.run_operation(name, read)
