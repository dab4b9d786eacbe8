"""Two shops behind double NAT that reach each other through circuit relays, as processes in network namespaces."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.common.config import load_config
from coopnode.node.p2p.messaging.addresses_and_relays import get_member_addresses
from coopnode.node.storage.engines import open_read_only
from coopnode.protocol.p2p.circuits import get_direct_url, is_circuit_url
from tests.e2e.namespaces import VirtualBridge, get_skip_reason
from tests.e2e.network_checks import add_listing, assert_no_misbehavior, count_search_results
from tests.e2e.orders import INITIAL_STOCK, add_stock, get_stock_quantity, place_order, wait_for_order_sync
from tests.e2e.proposals import open_proposal, wait_for_proposal_state
from tests.e2e.shop_process import ShopProcess, start_all, wait_for_sync, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(400)]
PORT = 8420
CUT_OFF_TEXT = "has been cut off from the co-op since"
ADMIN_PAGE_SCRIPT = """
import sys, urllib.request
base, _, token = sys.argv[1].partition("/login/")
opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(), urllib.request.ProxyHandler({}))
opener.open(urllib.request.Request(f"{base}/login", f"token={token}".encode(), {"Origin": base}), timeout=60).close()
print(opener.open(f"{base}/admin", timeout=60).read().decode())
"""


@pytest.fixture
def shops(tmp_path: Path) -> Iterator[list[ShopProcess]]:
    """Yield two public nodes, then two that are each behind a home router and a carrier's NAT."""
    if (skip_reason := get_skip_reason()) is not None:
        pytest.skip(skip_reason)
    internet = VirtualBridge()
    created = []
    try:
        # One hidden shop listens on all interfaces, and the other keeps the default.
        for name, listen_address in (("ash", None), ("birch", None), ("cedar", "0.0.0.0"), ("dogwood", "127.0.0.1")):
            network = internet if listen_address is None else internet.add_router("100.64.0").add_router()
            host = network.add_host()
            shop = ShopProcess.create(tmp_path, name, host=listen_address or host.address, port=PORT)
            shop.namespace = host
            created.append(shop)
        start_all(created)
        yield created
    finally:
        for shop in created:
            shop.kill()
        internet.close()


def join(shop: ShopProcess, invitation: str) -> None:
    shop.rpc("coop.join", invitation=invitation)
    wait_until(lambda: shop.rpc("status")["publication"]["state"] == "ready", f"{shop.home.name} to be ready")


def get_member_id(shop: ShopProcess) -> str:
    return str(shop.rpc("status")["member"])


def count_circuit_urls(shop: ShopProcess, member: ShopProcess) -> int:
    """Return through how many relays `shop` could reach `member`."""
    database_url = load_config(shop.home / "config.toml").database_url
    with open_read_only(shop.home / "node.db", database_url) as tx:
        addresses = get_member_addresses(tx, bytes.fromhex(get_member_id(member)))
    return sum(is_circuit_url(address.url) for address in addresses)


def list_relays_in_use(hidden: list[ShopProcess]) -> set[str]:
    """Return the URLs of the relays through which these nodes have dialed an open gossip session."""
    urls = [peer["url"] or "" for shop in hidden for peer in shop.rpc("peers")["peers"]]
    return {get_direct_url(url) for url in urls if is_circuit_url(url)}


def fetch_dashboard(shop: ShopProcess) -> str:
    """Log in from the shop's own machine."""
    assert shop.namespace is not None
    return shop.namespace.run(sys.executable, "-c", ADMIN_PAGE_SCRIPT, shop.rpc("login")["urls"][0])


def test_shops_behind_double_nat_trade_vote_and_survive_the_loss_of_relays(shops: list[ShopProcess]) -> None:
    ash, birch, cedar, dogwood = shops
    hidden = [cedar, dogwood]
    members = [ash, cedar, dogwood]
    ash.rpc("coop.create", name="Test co-op", charter="fast")
    join(cedar, ash.rpc("coop.invite")["invitation"])

    # A shop behind NAT invites another one.
    wait_until(lambda: count_circuit_urls(ash, cedar), "cedar to have a relay")
    invitation = cedar.rpc("coop.invite")
    assert invitation["endpoints"] == [f"{ash.url}/circuit/{get_member_id(cedar)}", ash.url]
    join(dogwood, invitation["invitation"])
    wait_until(lambda: list_relays_in_use(hidden) == {ash.url}, "a circuit between the shops")

    ash.rpc("coop.support", member=get_member_id(dogwood))
    wait_until(lambda: len(dogwood.rpc("coop.tellers")["tellers"]) == 3, "dogwood to have a vote")

    # A vote opens. The public node is not a quorum on its own, so every block needs a teller behind NAT.
    wait_until(lambda: ash.rpc("coop.tellers")["quorum"] >= 2, "the shops to be tellers")
    proposal = open_proposal(dogwood, members, title="Deliver by bicycle?")
    for shop in members:
        shop.rpc("vote.cast", proposal=proposal, choice="no" if shop is ash else "yes", is_final=True)

    # Stock, and an order between the two.
    add_stock(cedar)
    wait_until(lambda: count_search_results(dogwood, "flour") == 1, "the listing")
    order = place_order(dogwood, get_member_id(cedar), quantity=2)
    wait_for_order_sync(dogwood, cedar, order)
    assert get_stock_quantity(cedar) == INITIAL_STOCK - 2

    # The vote passes only if both shops' ballots are counted.
    wait_for_proposal_state(members, proposal, "enacted", "passed")
    assert_no_misbehavior(members)

    # A second relay takes over when the first is killed.
    join(birch, ash.rpc("coop.invite")["invitation"])
    wait_until(lambda: count_circuit_urls(cedar, dogwood) == count_circuit_urls(dogwood, cedar) == 2, "two relays")
    ash.kill()
    wait_until(lambda: list_relays_in_use(hidden) == {birch.url}, "a circuit through the second relay")
    add_listing(dogwood, "honey")
    wait_for_sync([birch, *hidden])
    wait_until(lambda: count_search_results(cedar, "honey") == 1, "the new listing")
    assert cedar.rpc("status")["connectivity"]["members"].get("cut_off_since_ms") is None

    # Without any relay, the shops say that they are cut off.
    birch.kill()
    for shop in hidden:
        wait_until(lambda shop=shop: shop.rpc("status")["connectivity"]["members"]["state"] == "cut_off", "the cut-off")  # type: ignore[misc]
    doctor = cedar.try_cli("doctor")
    assert (doctor.returncode, CUT_OFF_TEXT in doctor.stdout) == (1, True), doctor.stdout + doctor.stderr
    assert CUT_OFF_TEXT in fetch_dashboard(dogwood)
