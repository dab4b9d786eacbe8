"""An address is never fatal: members reconnect after a move, and invitations outlive their inviter's uptime."""

from __future__ import annotations

import socket
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import NodeError
from coopnode.protocol.governance.invitation import parse_invitation
from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_for_sync, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]
ShopMaker = Callable[..., ShopProcess]
BEHIND_ROUTER = {"public_url": "http://0.0.0.0:8420"}


@pytest.fixture
def make_shop(tmp_path: Path) -> Iterator[ShopMaker]:
    shops: list[ShopProcess] = []

    def make(name: str, **settings: Any) -> ShopProcess:
        shops.append(ShopProcess.create(tmp_path, name, **settings))
        return shops[-1]

    yield make
    for shop in shops:
        shop.kill()


def find_free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return int(server.getsockname()[1])


def get_connectivity(shop: ShopProcess) -> Any:
    return shop.get_status()["connectivity"]


def wait_for_full_mesh(shops: list[ShopProcess]) -> None:
    def is_complete() -> bool:
        return all(len(get_connectivity(shop)["members"]["connected"]) == len(shops) - 1 for shop in shops)

    wait_until(is_complete, "every member to be connected to every other")


def start_hub_coop(make_shop: ShopMaker) -> list[ShopProcess]:
    """Return a reachable member and two behind routers."""
    shops = [make_shop("anna"), make_shop("bert", **BEHIND_ROUTER), make_shop("cora", **BEHIND_ROUTER)]
    start_all(shops)
    create_coop(shops)
    wait_for_full_mesh(shops)
    return shops


def test_members_reconnect_after_only_reachable_member_moves(make_shop: ShopMaker) -> None:
    anna, bert, cora = shops = start_hub_coop(make_shop)
    old_url = anna.url
    anna.stop()
    anna.write_settings(port=str(find_free_port()))
    anna.start()
    link = wait_until(lambda: get_connectivity(anna)["address_change"], "anna to notice the move")["link"]
    assert f"send bert, cora this link to enter on their Network page or with `coopnode coop join`: {link}" in anna.cli(
        "status"
    )
    wait_until(lambda: f"no member answers at {old_url}, so ask" in bert.cli("status"), "bert to name the remedy")
    stranger = make_shop("dave").start()
    stranger.rpc("coop.create", name="Other co-op")

    addresses = bert.query_rows("SELECT url, source FROM peer_addresses")
    for text, reason in (
        (stranger.rpc("coop.invite")["invitation"], "from another co-op"),
        (stranger.url, "is not a member of this co-op"),
        (old_url, f"No node answers at {old_url}"),
        (bert.url, "your own address"),
        ("ask anna", "neither an invitation nor an address"),
    ):
        with pytest.raises(NodeError, match=reason):
            bert.rpc("coop.join", invitation=text)
    assert bert.query_rows("SELECT url, source FROM peer_addresses") == addresses

    invitation = anna.rpc("coop.invite")["invitation"]
    anna.rpc("coop.revoke_invitation", id=anna.rpc("coop.invitations")["invitations"][0]["id"])
    assert bert.cli_json("coop", "join", invitation)["reconnected"] == [anna.url]
    wait_for_full_mesh([anna, bert])

    assert [entry["member_name"] for entry in get_connectivity(anna)["address_change"]["members"]] == ["cora"]

    cora.stop()
    assert f"at {anna.url}" in cora.cli("coop", "join", link)
    cora.start()
    wait_for_full_mesh(shops)
    assert get_connectivity(anna)["address_change"] is None
    cora.rpc("stock.add", sku="1", listing={"title": "Bread"})
    wait_for_sync(shops)


def test_moved_member_tells_those_it_can_dial(make_shop: ShopMaker) -> None:
    anna, bert = shops = [make_shop("anna"), make_shop("bert")]
    start_all(shops)
    create_coop(shops)
    wait_for_sync(shops)
    anna.stop()
    anna.write_settings(port=str(find_free_port()))
    anna.start()
    bert.rpc("coop.invite")

    def list_invited_urls() -> tuple[str, ...]:
        return parse_invitation(bert.rpc("coop.invitations")["invitations"][0]["invitation"]).endpoints

    wait_until(lambda: list_invited_urls() == (bert.url, anna.url), "bert to pass on the new address")
    assert get_connectivity(anna)["address_change"] is None


@pytest.mark.parametrize("inviter_settings", [{}, BEHIND_ROUTER], ids=["reachable", "behind_router"])
def test_invitation_from_stopped_node_works_while_it_stays_off(
    make_shop: ShopMaker, inviter_settings: dict[str, str]
) -> None:
    anna, bert = shops = [make_shop("anna"), make_shop("bert", **inviter_settings)]
    start_all(shops)
    create_coop(shops)
    wait_for_sync(shops)
    bert.stop()
    invitation = bert.cli_json("coop", "invite")
    assert invitation["endpoints"][-1] == anna.url

    newcomer = make_shop("dave").start()
    assert anna.url in newcomer.rpc("coop.join", invitation=invitation["invitation"])["addresses"]

    def has_arrived() -> bool:
        known = anna.rpc("coop.applications")["applications"] + anna.rpc("coop.roster")["members"]
        return "dave" in [entry["name"] for entry in known]

    wait_until(has_arrived, "the application to reach anna")
    bert.start()
    wait_until(lambda: newcomer.get_status()["is_member"], "the admission")
