"""Governance across eight node processes, with crashes and a network partition."""

from __future__ import annotations

from typing import Any

import pytest

from tests.e2e.conftest import ShopFactory
from tests.e2e.fault_proxy import PartitionMode, ProxyNetwork
from tests.e2e.proposals import open_proposal, pass_proposal, policy_change, wait_for_proposal_state
from tests.e2e.shop_process import ShopProcess, create_coop, get_proposal_state, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(400)]

SHORT_WINDOW_MS = 30_000
"""For polls that must run their course. Eight ballots can take over ten seconds on a busy machine."""


def wait_for_same_state(shops: list[ShopProcess]) -> dict[str, Any]:
    """Wait until all nodes have the same block and state, and return the `coop.show` result."""

    def get_common_state() -> Any:
        views = [shop.rpc("coop.show") for shop in shops]
        return len({(view["block"], view["state_hash"]) for view in views}) == 1 and views[0]

    coop: dict[str, Any] = wait_until(get_common_state, "the same state on all nodes")
    return coop


def test_governance_survives_crashes_and_partition(network: ProxyNetwork, start_proxied_shops: ShopFactory) -> None:
    shops = start_proxied_shops(*"abcdefgh")
    create_coop(shops)
    wait_for_same_state(shops)
    ids = {shop.home.name: shop.rpc("status")["member"] for shop in shops}
    tellers = shops[0].rpc("coop.tellers")
    assert (len(tellers["tellers"]), tellers["quorum"]) == (7, 5)

    # Median vote on the fee: with eight values, the lower median wins on every node.
    poll = open_proposal(shops[0], shops, method="number", effect={"kind": "set_by_median", "name": "fee_bp"})
    for fee_bp, shop in enumerate(shops, 1):
        shop.rpc("vote.cast", proposal=poll, choice=10 * fee_bp, is_final=True)
    wait_for_proposal_state(shops, poll, "enacted")
    assert wait_for_same_state(shops)["policy"]["fee_bp"] == 40

    # Delay expulsions to leave time for an appeal.
    rule = [0, 1_000, [0, 1], [3, 4], 60_000]
    pass_proposal(shops, effect={"kind": "set_rule", "decision": "expulsion", "rule": rule})
    accused = shops[7]
    others = shops[:7]
    expulsion = pass_proposal(others, window_ms=SHORT_WINDOW_MS, effect={"kind": "expel", "member": ids["h"]})
    wait_until(lambda: get_proposal_state(accused, expulsion) == "passed", "the accused to see the result")
    appeal = open_proposal(accused, shops, window_ms=SHORT_WINDOW_MS, effect={"kind": "appeal", "poll": expulsion})
    for shop in others:
        shop.rpc("vote.cast", proposal=appeal, choice="yes")
    wait_for_proposal_state(shops, appeal, "enacted")
    wait_for_proposal_state(shops, expulsion, "void")
    assert {entry["status"] for entry in shops[0].rpc("coop.roster")["members"]} == {"active"}

    # Two of the seven tellers crash during a vote. The rest still have a quorum.
    teller_names = {entry["name"] for entry in tellers["tellers"]}
    crashed = [shop for shop in shops if shop.home.name in teller_names][-2:]
    survivors = [shop for shop in shops if shop not in crashed]
    poll = open_proposal(survivors[0], survivors, window_ms=SHORT_WINDOW_MS, **policy_change("fee_bp", 90))
    for shop in crashed:
        shop.kill()
    for shop in survivors:
        shop.rpc("vote.cast", proposal=poll, choice="yes")
    wait_for_proposal_state(survivors, poll, "enacted")
    for shop in crashed:
        shop.start()
    assert wait_for_same_state(shops)["policy"]["fee_bp"] == 90

    # Neither half of an even split has a quorum of tellers. Nothing is finalized, and nothing is lost.
    names = [shop.home.name for shop in shops]
    network.partition(names[:4], names[4:], PartitionMode.BLACKHOLE)
    before = shops[0].rpc("coop.show")["block"]
    halves = [side[0].rpc("vote.propose", title=f"Side {side[0].home.name}")["id"] for side in (shops[:4], shops[4:])]
    for side, poll in zip((shops[:4], shops[4:]), halves, strict=True):
        for shop in side:
            wait_until(
                lambda shop=shop, poll=poll: get_proposal_state(shop, poll) == "proposed",  # type: ignore[misc]
                "the proposal on its side",
            )
    assert {shop.rpc("coop.show")["block"] for shop in shops} == {before}
    network.heal()
    for poll in halves:
        wait_for_proposal_state(shops, poll, "open", "counting", "rejected", "no_quorum")

    # Four elected tellers take over.
    pass_proposal(shops, effect={"kind": "set_parameter", "name": "teller_seats", "value": 4})
    candidates = names[:5]
    poll = pass_proposal(
        shops,
        choice=[4, 2, 0, 1, 3],
        method="ranked",
        seats=4,
        effect={
            "kind": "elect",
            "office": "tellers",
            "candidates": [ids[entry] for entry in candidates],
            "term_ms": 10**9,
        },
    )
    wait_for_proposal_state(shops, poll, "enacted")
    elected = shops[3].rpc("coop.tellers")
    assert {entry["name"] for entry in elected["tellers"]} == {"a", "b", "c", "e"}
    pass_proposal(shops, effect={"kind": "set_parameter", "name": "fee_bp", "value": 120})
    assert wait_for_same_state(shops)["policy"]["fee_bp"] == 120
