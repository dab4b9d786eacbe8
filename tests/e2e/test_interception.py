"""Attackers without a member's key between node processes: a relay on the path, and an mDNS impostor on the LAN."""

from __future__ import annotations

import asyncio
import pickle
import subprocess
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AsyncExitStack, ExitStack, closing, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from coopnode.common import config
from coopnode.protocol.governance.invitation import parse_invitation
from coopnode.shop.orders.treasury_reporting import LAST_PUBLISHED_KEY
from tests.e2e.conftest import get_listen_address
from tests.e2e.interceptor import FrameFault, FrameTamperer, Interceptor, eavesdrop, find_secrets
from tests.e2e.namespaces import VirtualBridge, VirtualHost, get_skip_reason
from tests.e2e.network_checks import add_listing, assert_no_misbehavior, count_search_results
from tests.e2e.orders import add_stock, wait_for_order_sync
from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_for_sync, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(400)]
ROOT = Path(__file__).resolve().parents[2]
PORT = 8420
DISCOUNT = "harvest-rebate"
COST = "Rent for the cellar server"
CUSTOMER = "Carla Customer"
SEARCH_TERM = "elderflower"
FAULT_COUNT = 1_000


def get_member_id(shop: ShopProcess) -> str:
    return str(shop.rpc("status")["member"])


def publish_members_only_data(shop: ShopProcess) -> dict[str, bytes]:
    """Publish a discount and the node's cost, and return what would give them away."""
    shop.rpc("discount.set", name=DISCOUNT, percent="37")
    shop.rpc("treasury.set_cost", amount="12.34", description=COST)
    return {"discount": DISCOUNT.encode(), "cost": COST.encode()}


def has_members_only_data(shop: ShopProcess) -> bool:
    """Return whether the node has the cost, and so the discount that was published before it in the same stream."""
    return any(currency["node_costs"]["total"]["minor"] for currency in shop.rpc("treasury.show")["currencies"])


def assert_nobody_is_restricted(shops: list[ShopProcess]) -> None:
    for shop in shops:
        assert shop.rpc("peers")["restrictions"] == {"throttled": [], "banned": []}
        assert "Traceback" not in (shop.home / "log.txt").read_text()


# A keyless relay


@dataclass(frozen=True, slots=True)
class InterceptedPair:
    """Two running nodes, each of which advertises the address of an interceptor."""

    shops: list[ShopProcess]
    interceptors: list[Interceptor]


StartPair = Callable[..., Awaitable[InterceptedPair]]


@pytest.fixture
async def start_pair(tmp_path: Path) -> AsyncIterator[StartPair]:
    """Return a factory that runs `module` as Anna's and Bert's nodes. Further arguments are Bert's settings."""
    async with AsyncExitStack() as stack:

        async def start(module: str, **settings: Any) -> InterceptedPair:
            shops = [ShopProcess.create(tmp_path, "anna"), ShopProcess.create(tmp_path, "bert", **settings)]
            interceptors = [Interceptor(partial(get_address_if_up, shop)) for shop in shops]
            for shop, interceptor in zip(shops, interceptors, strict=True):
                url = await stack.enter_async_context(interceptor.listen())
                config.update_setting(shop.home / "config.toml", "public_url", url)
                shop.module = module
                stack.callback(shop.kill)
            await asyncio.to_thread(start_all, shops)
            return InterceptedPair(shops, interceptors)

        yield start


def get_address_if_up(shop: ShopProcess) -> tuple[str, int] | None:
    return get_listen_address(shop) if (shop.home / "control.json").exists() else None


def exchange_secrets(anna: ShopProcess, bert: ShopProcess) -> dict[str, bytes]:
    """Have Bert join, sell to Anna and search through her node. Return what would give each step away."""
    anna.rpc("coop.create", name="Test co-op", charter="fast")
    invitation = anna.rpc("coop.invite")["invitation"]
    bert.rpc("coop.join", invitation=invitation)
    wait_until(lambda: bert.rpc("status")["publication"]["state"] == "ready", "Bert to be admitted")
    add_stock(bert)
    wait_until(lambda: count_search_results(anna, "flour"), "Bert's listing")

    order = anna.rpc(
        "order.buy",
        member=get_member_id(bert),
        items=[["flour", 1]],
        customer={"name": CUSTOMER},
        price_limit={"max_total_minor": 250, "currency": "EUR"},
    )["id"]
    wait_for_order_sync(anna, bert, order)
    for action in ("shipment", "complete"):
        bert.rpc("order.submit_action", order=order, action=action)
    is_reported = f"SELECT count(*) FROM meta WHERE name = '{LAST_PUBLISHED_KEY}'"
    wait_until(lambda: bert.query_count(is_reported), "Bert to publish his sales report")
    secrets = publish_members_only_data(bert)  # in the same stream as the sales report, and after it
    wait_until(lambda: has_members_only_data(anna), "Bert's members-only data")
    anna.rpc("stock.add", sku="remote", listing={"title": "Remote product"})  # so that Bert cannot search by himself
    wait_until(lambda: bert.get("/api/v1/listings?q=remote")["total"], "a forwarded search")
    assert bert.get(f"/api/v1/listings?q={SEARCH_TERM}")["note"] == ""
    return secrets | {
        "invitation": parse_invitation(invitation).statement.signed.to_bytes(),
        "member ID": bytes.fromhex(get_member_id(bert)),
        "order request": b"/coop/v1/messages",
        "customer": CUSTOMER.encode(),
        "sales report": f"/EUR/{get_member_id(anna)}".encode(),
        "search term": SEARCH_TERM.encode(),
    }


async def eavesdrop_on_secrets(pair: InterceptedPair) -> tuple[set[str], set[str]]:
    """Return the names of the secrets that the relay could read, and of those that it could not."""
    secrets = await asyncio.to_thread(exchange_secrets, *pair.shops)
    found = find_secrets((stream for interceptor in pair.interceptors for stream in interceptor.captured), secrets)
    return found, secrets.keys() - found


async def test_keyless_relay_reads_nothing(start_pair: StartPair) -> None:
    readable, _ = await eavesdrop_on_secrets(await start_pair("coopnode", replica="light"))
    assert readable == set()


async def test_keyless_relay_reads_secrets_without_encryption(start_pair: StartPair) -> None:
    _, unreadable = await eavesdrop_on_secrets(await start_pair("tests.e2e.unencrypted_node", replica="light"))
    assert unreadable == {"customer"}, "direct messages have their own end-to-end encryption"


async def test_tampered_frames_blame_nobody(start_pair: StartPair) -> None:
    pair = await start_pair("tests.e2e.eager_dialer")
    shops = pair.shops
    tamperer = FrameTamperer(seed=21)
    await asyncio.to_thread(create_coop, shops)
    for interceptor in pair.interceptors:
        interceptor.attack = tamperer
        await interceptor.disconnect()
    for goal in range(FAULT_COUNT // 4, FAULT_COUNT + 1, FAULT_COUNT // 4):
        for shop in shops:
            await asyncio.to_thread(add_listing, shop, f"item{goal}")
        await asyncio.to_thread(wait_until, partial(has_delivered, tamperer, goal), f"{goal} faults", 120)
    assert tamperer.delivered.keys() == set(FrameFault)

    for interceptor in pair.interceptors:
        interceptor.attack = eavesdrop
        await interceptor.disconnect()
    await asyncio.to_thread(wait_for_sync, shops)
    await asyncio.to_thread(
        wait_until, lambda: [count_search_results(shop, "article") for shop in shops] == [8, 8], "all listings"
    )
    assert_nobody_is_restricted(shops)
    assert_no_misbehavior(shops)


def has_delivered(tamperer: FrameTamperer, count: int) -> bool:
    return sum(tamperer.delivered[fault] for fault in FrameFault) >= count


# An mDNS impostor


@contextmanager
def run_impostor(host: VirtualHost, mode: str, victim: ShopProcess, victim_address: str) -> Iterator[list[list[bytes]]]:
    """Pose as `victim` on the LAN. The yielded list receives the capture when the block ends."""
    status = victim.rpc("status")
    captured = list[list[bytes]]()
    arguments = [mode, status["coop_id"], status["member"], host.address, victim_address, str(PORT)]
    command = [*host.command_prefix, sys.executable, "-m", "tests.e2e.mdns_impostor", *arguments]
    with subprocess.Popen(command, cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        try:
            assert process.stdout.readline() == b"\n"
            yield captured
            process.stdin.close()
            captured.extend(pickle.load(process.stdout))
        finally:
            process.kill()


def test_mdns_impostor_reads_nothing(tmp_path: Path) -> None:
    if (skip_reason := get_skip_reason()) is not None:
        pytest.skip(skip_reason)
    with ExitStack() as stack:
        lan = stack.enter_context(closing(VirtualBridge("192.168.7")))
        anna_host, bert_host, impostor_host = hosts = [lan.add_host() for _ in range(3)]
        for host in hosts:
            host.run("ip", "route", "add", "224.0.0.0/4", "dev", "eth0")
        anna, bert = shops = [
            ShopProcess.create(tmp_path, name, host=host.address, port=PORT, discovery=True)
            for name, host in (("anna", anna_host), ("bert", bert_host))
        ]
        for shop, host in ((anna, anna_host), (bert, bert_host)):
            shop.namespace = host
            stack.callback(shop.kill)
        start_all(shops)
        create_coop(shops)
        anna.stop()
        secrets = publish_members_only_data(bert)
        public_ids = {"member ID": bytes.fromhex(get_member_id(bert))}
        # The nodes prefer their direct path. Without it, the impostor is sure to get the connection.
        anna_host.run("ip", "route", "add", "unreachable", bert_host.address)
        bert_host.run("ip", "route", "add", "unreachable", anna_host.address)

        with run_impostor(impostor_host, "active", bert, bert_host.address) as captured:
            anna.start()
            wait_until(
                lambda: "bad_signature" in anna.rpc("status")["rejected_items"] or has_members_only_data(anna),
                "Anna to reject or accept the relayed proof",
            )
            anna.stop()
        # The hello is readable, so the impostor did hold the keys of both channels.
        assert find_secrets(captured, secrets | public_ids) == {"member ID"}

        with run_impostor(impostor_host, "passive", bert, bert_host.address) as captured:
            anna.start()
            wait_until(lambda: has_members_only_data(anna), "the discount and the cost")
            assert [peer["url"] for peer in anna.rpc("peers")["peers"]] == [f"http://{impostor_host.address}:{PORT}"]
        assert find_secrets(captured, secrets | public_ids) == set()
        assert_nobody_is_restricted(shops)
