"""A member who has lost the recovery sheet, and perhaps the disk, recovers through a vote, using the real CLI."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.e2e.shop_process import ShopProcess, create_coop, get_proposal_state, wait_for_sync, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(240)]


@pytest.mark.parametrize("has_disk", [False, True])
def test_lost_member_is_recovered_by_rekey_vote(
    start_shop: Callable[[str], ShopProcess], tmp_path: Path, *, has_disk: bool
) -> None:
    shops = [start_shop(name) for name in ("anna", "bert", "cora", "dora")]
    create_coop(shops)
    lost, *others = shops
    lost.cli("stock", "add", "1", "Rye bread", "--price", "3.50")
    wait_for_sync(shops)
    member = lost.rpc("status")["member"]
    price_limit = {"max_total_minor": 1_000, "currency": "EUR"}
    order = others[0].rpc(
        "order.buy", member=member, items=[["1", 1]], customer={"name": "Bert"}, price_limit=price_limit
    )
    wait_until(lambda: others[0].rpc("order.show", order=order["id"])["status"] == "accepted", "the order's acceptance")
    if has_disk:
        assert "Keep it running" in lost.try_cli("recover", "--member", "Anna", "--lost-sheet").stderr
    else:
        lost.kill()
    outdated = ShopProcess(tmp_path / "outdated")
    others[-1].stop()
    shutil.copytree(others[-1].home, outdated.home, ignore=shutil.ignore_patterns("*.sock"))
    outdated.move_data_to_file()
    others[-1].start()

    new = ShopProcess.create(tmp_path, "new")
    try:
        invitation = others[0].rpc("coop.invite")["invitation"]
        recovery = new.cli_json("recover", "--from", invitation, "--member", "Anna", "--lost-sheet")
        assert recovery["member"] == member
        new.start()
        result = new.try_cli("recover", "--from", invitation, "--member", "Anna", "--lost-sheet")
        assert "Stop it first" in result.stderr
        sale = lost.cli_json("order", "create", "1=1", "--paid", "--handed-over") if has_disk else None
        poll = others[0].cli_json(
            "vote", "propose", "New key for Anna", "--rekey", recovery["claim"]["text"], "--closes", "15s"
        )["id"]
        for shop in others:
            wait_until(lambda shop=shop: get_proposal_state(shop, poll) == "open", f"the poll at {shop.home.name}")  # type: ignore[misc]
            shop.rpc("vote.cast", proposal=poll, choice="yes")
        wait_until(lambda: new.rpc("status")["publication"]["state"] == "ready", "the new node to be ready to publish")
        new.cli("stock", "add", "2", "Rolls", "--price", "0.50")
        assert [listing["sku"] for listing in new.rpc("stock.list")["listings"]] == ["1", "2"]
        wait_for_sync([new, *others])
        wait_until(lambda: [sale["status"] for sale in new.rpc("order.list")["orders"]] == ["accepted"], "the order")
        verification = new.rpc("minutes.verify")
        assert (verification["is_valid"], verification["recounted"], verification["unverified"]) == (True, 1, []), (
            "ballots must be fetched from peers"
        )
        if sale is not None:
            lost.stop()
            lost.move_data_to_file()
            new.cli("recover", "--yes", "--from", str(lost.home), "--keep", "all")
            assert new.rpc("order.show", order=sale["id"], side="seller")["number"] == sale["number"]
        else:  # Each has a key that the other cannot accept.
            others[-1].cli("key", "rotate")
            advice = f"`coopnode restore --from {new.url}`"
            wait_until(lambda: advice in outdated.try_cli("coop", "join", new.url).stderr, "advice for the old copy")
    finally:
        new.kill()
