"""A co-op activates the rules of the next release, a patched copy of this checkout, while one member stays behind."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.protocol.governance.versions import SUPPORTED_VERSION
from tests.e2e.mixed_versions import hold_vote, search_and_order
from tests.e2e.orders import INITIAL_STOCK, add_stock, wait_for_relays
from tests.e2e.shop_process import ShopProcess, create_coop, get_proposal_state, wait_for_same_roots, wait_until
from tests.support.cli_runner import NodeCli
from tests.support.next_release import NEXT_RULES

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(400)]


@pytest.fixture
def shops(tmp_path: Path) -> Iterator[list[ShopProcess]]:
    members = [ShopProcess.create(tmp_path, name) for name in ("anna", "bert", "cora")]
    yield members
    for member in members:
        member.kill()


def install(shop: ShopProcess, source: Path | None) -> None:
    shop.stop()
    shop.source_dir = source
    shop.start()
    wait_until(lambda: shop.rpc("status")["publication"]["state"] == "ready", "the node to be ready")


def wait_for_versions(shop: ShopProcess, **expected: int) -> None:
    wait_until(
        lambda: {peer["name"]: peer["supported_rules"] for peer in shop.rpc("peers")["peers"]} == expected,
        f"versions {expected}",
    )


def pass_change(shop: ShopProcess, change: str) -> None:
    poll = shop.cli_json("vote", "propose", "Change", "--set", change, "--closes", "12s")["id"]
    wait_until(lambda: get_proposal_state(shop, poll) == "open", "the poll to open")
    shop.cli("vote", "cast", poll, "yes")


def wait_for_alert(shop: ShopProcess, code: str) -> None:
    wait_until(lambda: [alert["code"] for alert in shop.rpc("status")["alerts"]] == [code], code)
    assert "Install coopnode 77.1.0" in shop.rpc("status")["alerts"][0]["text"]


def wait_for_levy(shop: ShopProcess) -> None:
    wait_until(lambda: shop.get("/api/v1/policy/fee_bp")["value"] == 700, "the new fee")


def test_member_left_behind_trades_and_returns(shops: list[ShopProcess], next_source: Path, tmp_path: Path) -> None:
    anna, bert, cora = (shop.start() for shop in shops)
    create_coop(shops)
    install(anna, next_source)
    install(cora, next_source)
    wait_for_versions(bert, anna=NEXT_RULES, cora=NEXT_RULES)
    install(cora, None)
    wait_for_versions(anna, bert=SUPPORTED_VERSION, cora=SUPPORTED_VERSION)
    assert anna.get("/api/v1/policy/stalls")["value"] == 1
    for change in ("custom_levy=1", "stalls=3", f"rules_version={NEXT_RULES}"):
        error = anna.try_cli("vote", "propose", "Early", "--set", change).stderr
        assert "Still to upgrade: bert, cora." in error
        assert "does not count yet while decisions wait" in error

    install(cora, next_source)
    wait_for_versions(anna, bert=SUPPORTED_VERSION, cora=NEXT_RULES)
    pass_change(anna, f"rules_version={NEXT_RULES}")
    wait_for_alert(bert, "upgrade_needed")
    wait_for_alert(bert, "left_behind")
    pass_change(anna, "custom_levy=1")
    wait_for_levy(cora)

    install(bert, None)
    for shop in shops:
        add_stock(shop)
    wait_for_relays(shops)
    wait_for_same_roots(shops, 3)
    search_and_order(anna, bert, INITIAL_STOCK - 1)
    search_and_order(bert, anna, INITIAL_STOCK - 1)
    assert "77.1.0" in bert.cli("peers")
    assert "Install a newer one" in bert.try_cli("vote", "propose", "Late").stderr
    assert f"rules version {NEXT_RULES}" in bert.try_cli("doctor").stdout
    refusal = ShopProcess.create(tmp_path, "dora").try_cli(
        "coop", "join", anna.cli_json("coop", "invite")["invitation"]
    )
    assert "Install a newer one" in refusal.stderr
    key = ShopProcess(tmp_path / "emil").cli_json("init", "--port", "0")["recovery_key"]
    assert (
        f"rules version {NEXT_RULES}"
        in NodeCli(tmp_path / "new disk").invoke("restore", "--from", anna.url, stdin=key).output
    )

    install(bert, next_source)
    wait_for_levy(bert)
    wait_until(lambda: anna.rpc("status")["liveness"]["tellers"]["total"] == 3, "Bert to be a teller again")
    assert bert.rpc("status")["alerts"] == []
    hold_vote(bert, shops, "Open on Sundays?")
    bert.cli("minutes", "verify")

    bert.stop()
    bert.source_dir = None
    assert f"The co-op uses rules version {NEXT_RULES}" in bert.try_cli("status").stderr


def test_member_left_behind_drops_a_leaver_and_founds_a_successor(shops: list[ShopProcess], next_source: Path) -> None:
    anna, bert, cora = (shop.start() for shop in shops)
    create_coop(shops)
    for shop in shops:
        add_stock(shop)
    install(anna, next_source)
    install(cora, next_source)
    wait_for_versions(anna, bert=SUPPORTED_VERSION, cora=NEXT_RULES)
    wait_for_versions(cora, anna=NEXT_RULES, bert=SUPPORTED_VERSION)
    pass_change(anna, f"rules_version={NEXT_RULES}")
    wait_for_alert(bert, "left_behind")
    wait_until(lambda: bert.get("/api/v1/listings?q=flour")["total"] == 3, "all listings")

    cora.cli("coop", "leave", "--yes")
    wait_until(lambda: bert.get("/api/v1/listings?q=flour")["total"] == 2, "the leaver's listing to go")
    wait_for_versions(bert, anna=NEXT_RULES)
    bert.cli("minutes", "verify")

    invitation = bert.cli_json("coop", "continue", "--successor", "--yes")["invitation"]
    anna.cli("coop", "continue", invitation, "--yes")
    wait_for_versions(bert, anna=NEXT_RULES)
    hold_vote(bert, [anna, bert], "Open on Sundays?")
    assert bert.rpc("status")["alerts"] == []
