"""Show the old and the new stock after a redirect. The URL only names movements, so a link cannot make up numbers."""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from urllib.parse import quote

from coopnode.common.errors import NodeError
from coopnode.common.i18n import _
from coopnode.node.inventory.operations import get_inventory_item
from coopnode.node.inventory.rpc_schemas import ChangedStockLevel, GetInventoryItem, StockChanged
from coopnode.node.inventory.stock_input import describe_change
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction

MAX_PARAMETER_BYTES = 3_000
"""With the other headers, this fits a reverse proxy's buffer of 4 KB."""
_RECENT_MOVEMENTS = 20
"""Sales may have followed the change."""


def name_movements(tx: Transaction, levels: Iterable[ChangedStockLevel | StockChanged]) -> dict[str, str]:
    """Return the query parameter `changes` for stock that was just saved, or nothing if none has moved."""
    changes = ""
    for level in levels:
        for row in tx.stock_movements.list_latest(level.sku, _RECENT_MOVEMENTS):
            if (row.before_milli, row.after_milli) == (level.previous_milli, level.quantity_milli):
                changes += f"{row.number}:{row.sku}\n"
                break
        if len(quote(changes, safe="")) > MAX_PARAMETER_BYTES:
            break
    return {"changes": changes} if changes else {}


def describe_movements(tx: Transaction, context: NodeContext, changes: str) -> list[str]:
    """Return a line such as "Eggs: 30 → 35" for each recent movement that the parameter `changes` names."""
    lines = []
    for number, sku in re.findall(r"^(\d+):(.+)", changes, re.MULTILINE):
        with suppress(NodeError):  # The product is gone.
            title = get_inventory_item(tx, context, GetInventoryItem(sku)).title
            for row in tx.stock_movements.list_latest(sku, _RECENT_MOVEMENTS):
                if str(row.number) == number:
                    level = ChangedStockLevel(sku, row.after_milli, previous_milli=row.before_milli)
                    lines.append(_("{label}: {value}", label=title, value=describe_change(level)))
    return lines
