"""Co-ops of two, three and five node processes that lose members."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from tests.e2e.proposals import open_proposal, pass_proposal, wait_for_proposal_state
from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(400)]
StartShop = Callable[[str], ShopProcess]


def wait_for_tellers(shop: ShopProcess, *tellers: ShopProcess) -> None:
    expected = {teller.rpc("status")["member"] for teller in tellers}
    wait_until(lambda: {entry["member"] for entry in shop.rpc("coop.tellers")["tellers"]} == expected, "the tellers")


def test_joiner_who_never_starts_does_not_block_the_next(start_shop: StartShop, tmp_path: Path) -> None:
    anna = start_shop("anna")
    anna.rpc("coop.create", name="North", charter="worker")
    invitation = anna.rpc("coop.invite", uses=2)["invitation"]
    ShopProcess.create(tmp_path, "bert").cli("coop", "join", invitation)
    wait_until(lambda: len(anna.rpc("coop.roster")["members"]) == 2, "bert to be admitted")
    cora = start_shop("cora")
    cora.rpc("coop.join", invitation=invitation)
    wait_until(lambda: cora.rpc("status")["is_member"], "cora to be admitted")
    assert "Cannot be tellers until their nodes run and support the current rules: " in anna.cli("coop", "tellers")


def _is_offered_a_call(shop: ShopProcess) -> bool:
    return bool(shop.rpc("status")["liveness"]["continuation"]["step"] == "call")


@pytest.mark.parametrize(("size", "remaining", "askers"), [(2, 1, 1), (3, 2, 1), (5, 3, 2)])
def test_majority_continues_after_a_restart(start_shop: StartShop, size: int, remaining: int, askers: int) -> None:
    shops = [start_shop(name) for name in "abcde"[:size]]
    create_coop(shops)
    survivors = shops[:remaining]
    lost = shops[remaining:]
    for shop in lost:
        shop.kill()
    wait_until(lambda: survivors[0].try_cli("doctor").returncode == 1, "`doctor` to fail")
    poll = survivors[0].rpc("vote.propose", title="Carry on?", window_ms=3_600_000)["id"]
    survivors[-1].stop()
    survivors[-1].start()
    # As few members act as must, once their nodes have seen the others again.
    for shop in survivors[:askers]:
        wait_until(partial(_is_offered_a_call, shop), "a way to go on")
        assert shop.cli_json("coop", "continue", "--yes")["step"] == "call"
    wait_for_proposal_state(survivors, poll, "open")
    wait_for_tellers(survivors[0], *survivors)

    start_all(lost)
    wait_until(lambda: {entry["status"] for entry in survivors[0].rpc("coop.roster")["members"]} == {"active"}, "votes")
    for shop in lost:
        shop.kill()
    open_proposal(survivors[0], survivors)


def test_five_outlive_two_members_who_go_silent_in_turn(start_shop: StartShop) -> None:
    shops = [start_shop(name) for name in "abcde"]
    create_coop(shops)
    pass_proposal(shops, effect={"kind": "set_parameter", "name": "teller_silence_ms", "value": 20_000})
    for _ in range(2):
        shops.pop().kill()
        wait_for_tellers(shops[0], *shops)
    open_proposal(shops[0], shops)
