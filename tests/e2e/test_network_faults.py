"""Node processes under packet loss, latency, partitions and NAT."""

from __future__ import annotations

import pytest

from tests.e2e.conftest import ShopFactory
from tests.e2e.fault_proxy import LinkConditions, PartitionMode, ProxyNetwork
from tests.e2e.network_checks import (
    add_listing,
    assert_full_participation,
    assert_no_misbehavior,
    count_search_results,
    count_votes,
    get_connected_peers,
)
from tests.e2e.shop_process import ShopProcess, create_coop, get_proposal_state, wait_for_sync, wait_until

pytestmark = pytest.mark.e2e
LOSSY_LINK = LinkConditions(delay_s=0.2, loss=0.05, retransmit_s=0.4)
"""5% packet loss and 200 ms each way. The sender detects a loss after one round trip."""


def get_names(shops: list[ShopProcess]) -> list[str]:
    return [shop.home.name for shop in shops]


def test_ten_nodes_converge_after_partition_on_lossy_links(
    network: ProxyNetwork, start_proxied_shops: ShopFactory
) -> None:
    shops = start_proxied_shops(*"abcdefghij")
    create_coop(shops)
    proposal = shops[0].rpc("vote.propose", title="Open on Sundays?", window_ms=3_600_000)["id"]
    for shop in shops:
        wait_until(lambda shop=shop: get_proposal_state(shop, proposal) == "open", "the vote to be open")  # type: ignore[misc]
    wait_for_sync(shops)
    network.conditions = LOSSY_LINK
    left = shops[:5]
    right = shops[5:]
    network.partition(get_names(left), get_names(right), PartitionMode.REFUSE)
    for side in (left, right):
        for shop in side:
            add_listing(shop, "first")
            shop.rpc("vote.cast", proposal=proposal, choice="yes" if side is left else "no")
    # Each side makes progress without seeing the other.
    for shop in shops:
        own = [5, 0] if shop in left else [0, 5]
        wait_until(lambda shop=shop, own=own: count_votes(shop, proposal) == own, "the ballots of this side")  # type: ignore[misc]
        wait_until(lambda shop=shop: count_search_results(shop, "first") == 5, "the listings of this side")  # type: ignore[misc]
    add_listing(left[0], "second")
    add_listing(right[0], "second")
    network.heal()
    wait_for_sync(shops)
    for shop in shops:
        assert count_votes(shop, proposal) == [5, 5]
        wait_until(
            lambda shop=shop: (count_search_results(shop, "first"), count_search_results(shop, "second")) == (10, 2),  # type: ignore[misc]
            "all listings",
        )
    assert network.stalls > 0
    assert_no_misbehavior(shops, were_cut_off=True)


def test_two_unreachable_nodes_sync_through_third(network: ProxyNetwork, start_proxied_shops: ShopFactory) -> None:
    shops = start_proxied_shops("ash", "birch", "cedar", hidden=("birch", "cedar"), circuit_relay=False)
    create_coop(shops)
    ash, *hidden = shops
    assert_full_participation(shops, hidden)
    relay_id = ash.rpc("status")["member"]
    assert [get_connected_peers(shop) for shop in hidden] == [{relay_id}, {relay_id}]
    addressed_members = {address["member"] for address in ash.rpc("peers")["addresses"]}
    assert addressed_members.isdisjoint(shop.rpc("status")["member"] for shop in hidden)


def test_nodes_behind_nat_participate_in_large_coop(network: ProxyNetwork, start_proxied_shops: ShopFactory) -> None:
    """With more than twelve members there is no full mesh. Three of them refuse inbound connections."""
    all_names = [f"shop{number}" for number in range(14)]
    shops = start_proxied_shops(*all_names)
    hidden = shops[-3:]
    network.block_inbound(get_names(hidden))
    create_coop(shops)
    assert_full_participation(shops, hidden)
    ids = {shop.rpc("status")["member"] for shop in hidden}
    assert all(get_connected_peers(shop) and not get_connected_peers(shop) & ids for shop in hidden)
