"""Co-ops of node processes for secret polls, shared by the end-to-end test and the benchmark."""

from __future__ import annotations

from functools import partial
from typing import Any

from msgspec.structs import replace

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.state.charter_presets import CHARTER_PRESETS
from coopnode.node.state.context import open_context
from tests.e2e.shop_process import ShopProcess, start_all, wait_until

HOUR_MS = 3_600_000
TIMEOUT_S = 300.0


def start_teller_coop(shops: list[ShopProcess]) -> None:
    """Start the nodes as a co-op in which all are tellers. No trustee misses a deadline, however slow the machine."""
    first, *others = shops
    fast = CHARTER_PRESETS["fast"]
    policy = {**fast.policy, "teller_seats": 13, "trustee_step_ms": HOUR_MS, "decryption_ms": HOUR_MS}
    context, lock = open_context(DataDirectory(first.home), Environment(), None)
    context.write(context.create_coop, "Test co-op", replace(fast, policy=policy))
    context.database.close()
    lock.release()
    start_all(shops)
    invitation = first.rpc("coop.invite", uses=len(others))["invitation"]
    for shop in others:
        shop.rpc("coop.join", invitation=invitation)
    for shop in shops:
        wait_until(partial(_is_ready, shop, len(shops)), f"{shop.home.name} to be a teller", TIMEOUT_S)


def _is_ready(shop: ShopProcess, teller_count: int) -> bool:
    is_publishing = shop.rpc("status")["publication"]["state"] == "ready"
    return is_publishing and len(shop.rpc("coop.tellers")["tellers"]) == teller_count


def wait_for_state(shops: list[ShopProcess], poll: str, state: str) -> dict[str, Any]:
    """Wait until a poll has this state on all nodes, and return the last node's view of it."""

    def has_state(shop: ShopProcess) -> bool:
        return any((entry["id"], entry["state"]) == (poll, state) for entry in shop.rpc("vote.list")["proposals"])

    for shop in shops:
        wait_until(partial(has_state, shop), f"the poll to be {state} at {shop.home.name}", TIMEOUT_S)
    return dict(shops[-1].rpc("vote.show", proposal=poll))
