"""Repeatedly kill a real node process at a random fsync or send while it serves requests.

Each run starts from the state that the previous one left. The counterparty of each order stays up.
"""

from __future__ import annotations

import itertools
import random
import time
from collections.abc import Callable
from pathlib import Path

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NodeError
from coopnode.common.rpc import parse_request
from coopnode.node.cli.rpc_client import connect
from coopnode.node.runtime.registry import get_operation
from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_for_sync, wait_until

MAX_CRASH_POINT = 400
"""Startup has about 70 crash points, and each command a few."""
BREAD = {"title": "Bread", "price_minor": 250, "currency": "EUR", "tax_bp": 700}
AcknowledgedWrites = set[tuple[str, str, str]]
"""Acknowledged writes, each as the call that reads it back, such as (stock.show, sku, 7)."""


def kill_processes(
    directory: Path, recorder: Path, seconds: float, seed: int, max_kills: int = 1_000
) -> tuple[int, list[str]]:
    """Kill and restart a node until time runs out. Return the number of kills and the failures."""
    anna, bert = (ShopProcess.create(directory, name) for name in ("anna", "bert"))
    failures: list[str] = []
    kills = 0
    rng = random.Random(seed)
    counter = itertools.count()
    try:
        start_all([anna, bert])
        create_coop([anna, bert])
        anna.rpc("stock.add", sku="bread", listing=BREAD, quantity_milli=1_000_000)
        wait_for_sync([anna, bert])
        member = anna.rpc("status")["member"]
        anna.stop()
        deadline = time.monotonic() + seconds
        while kills < max_kills and time.monotonic() < deadline:
            point = rng.randint(1, MAX_CRASH_POINT)
            anna.command_prefix = ["env", f"LD_PRELOAD={recorder}", f"WATCH_FOLDER={anna.home}", f"WATCH_KILL={point}"]
            acknowledged = _run_until_killed(anna, bert, member, counter)
            kills += 1
            failures += [f"kill {kills} at point {point}: {failure}" for failure in _find_missing(anna, acknowledged)]
        anna.command_prefix = []
        anna.start()
        wait_until(lambda: anna.rpc("status")["publication"]["state"] == "ready", "anna to publish again")
        wait_for_sync([anna, bert])
        wait_until(lambda: all(_has_empty_outbox(shop) for shop in (anna, bert)), "all messages to be delivered")
        if bert.query_count("SELECT count(*) FROM equivocation_evidence"):
            failures.append("anna equivocated")
    except AssertionError as error:
        failures.append(f"after {kills} kills: {error}")
    finally:
        anna.kill()
        bert.kill()
    return kills, failures


def _run_until_killed(
    anna: ShopProcess, bert: ShopProcess, member: str, counter: itertools.count[int]
) -> AcknowledgedWrites:
    """Send work to a node until it dies, and return the writes that it acknowledged."""
    acknowledged: AcknowledgedWrites = set()
    anna.launch()
    assert anna.process is not None
    while anna.process.poll() is None:
        try:
            number = next(counter)
            acknowledged |= _WORKLOADS[number % len(_WORKLOADS)](anna, bert, member, str(number))
        except (AssertionError, NodeError):
            time.sleep(0.02)  # The node is starting or has just died.
    anna.process = None
    return acknowledged


def _add_listing(anna: ShopProcess, bert: ShopProcess, member: str, name: str) -> AcknowledgedWrites:
    anna.rpc("stock.add", sku=name, listing=BREAD, quantity_milli=1_000)
    return {("stock.show", "sku", name)}


def _propose(anna: ShopProcess, bert: ShopProcess, member: str, name: str) -> AcknowledgedWrites:
    poll = str(anna.rpc("vote.propose", title=f"Question {name}")["id"])
    return {("vote.show", "proposal", poll)}


def _place_order(anna: ShopProcess, bert: ShopProcess, member: str, name: str) -> AcknowledgedWrites:
    price_limit = {"max_total_minor": 250, "currency": "EUR"}
    bert.rpc("order.buy", member=member, items=[["bread", 1]], customer={"name": "B"}, price_limit=price_limit)
    orders = anna.rpc("order.list")["orders"]
    return {("order.show", "order", str(order["id"])) for order in orders}


def _open_room(anna: ShopProcess, bert: ShopProcess, member: str, name: str) -> AcknowledgedWrites:
    return {("room.show", "room", str(anna.rpc("room.create", title=f"Goal {name}")["room"]))}


_WORKLOADS: tuple[Callable[[ShopProcess, ShopProcess, str, str], AcknowledgedWrites], ...] = (
    _add_listing,
    _propose,
    _place_order,
    _open_room,
)


def _find_missing(anna: ShopProcess, acknowledged: AcknowledgedWrites) -> list[str]:
    """Check that a stopped node's data directory has all acknowledged writes."""
    failures = []
    client = connect(DataDirectory(anna.home), lambda: None)
    for operation, parameter, value in sorted(acknowledged):
        try:
            client.execute(parse_request(get_operation(operation).request_type, {parameter: value}))
        except NodeError as error:
            failures.append(f"{operation} {value}: {error}")
    client.close()
    return failures


def _has_empty_outbox(shop: ShopProcess) -> bool:
    return shop.rpc("outbox.list")["total"] == 0  # type: ignore[no-any-return]
