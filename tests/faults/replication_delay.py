"""Measure how long an edit takes to reach another member while one of the two nodes is under attack.

Timing starts with the command, and progress is read directly from the databases to avoid loading the nodes. No buyer
load runs meanwhile, because each edit invalidates the response cache.
"""

from __future__ import annotations

import itertools
import math
import sqlite3
import time
from contextlib import closing
from typing import Any

from tests.e2e.shop_process import ShopProcess

SKU = "EDITED"
PAUSE_SECONDS = 0.02
TIMEOUT_SECONDS = 30.0


def add_editable_listing(shops: tuple[ShopProcess, ShopProcess]) -> None:
    """Give both members a listing to edit."""
    for shop in shops:
        shop.rpc("stock.add", sku=SKU, listing={"title": "Bread"}, quantity_milli=1_000)


def measure_replication_delay(shops: tuple[ShopProcess, ShopProcess], seconds: float) -> float:
    """Edit stock on each node in turn. Return the p90 delay in ms, or infinity if an edit never arrives."""
    members = [shop.rpc("status")["member"] for shop in shops]
    delays_ms = list[float]()
    deadline = time.perf_counter() + seconds
    for number in itertools.count():
        author = shops[number % 2]
        reader = shops[1 - number % 2]
        member = members[number % 2]
        # A receiver holds back changes that leave its search results as they are, so sell out and restock in turn.
        is_restocking = number % 4 >= 2
        before = _read_heads(author, member)
        started = time.perf_counter()
        author.rpc("stock.set", sku=SKU, quantity_milli=1_000 if is_restocking else 0)
        while (current := _read_heads(author, member)) == before or _read_heads(reader, member) != current:
            if time.perf_counter() - started > TIMEOUT_SECONDS:
                return math.inf
            time.sleep(0.002)
        delays_ms.append(1_000 * (time.perf_counter() - started))
        if number % 4 == 3 and time.perf_counter() > deadline:  # Both are in stock again.
            break
        time.sleep(PAUSE_SECONDS)
    return sorted(delays_ms)[math.ceil(0.9 * len(delays_ms)) - 1]


def _read_heads(shop: ShopProcess, member: str) -> list[Any]:
    """Return the heads that a node has for a member's streams."""
    with closing(sqlite3.connect(f"file:{shop.home / 'node.db'}?mode=ro", uri=True, timeout=5)) as database:
        query = "SELECT number, head FROM streams WHERE member_id = ? ORDER BY number"
        return database.execute(query, (bytes.fromhex(member),)).fetchall()
