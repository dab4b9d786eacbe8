"""An address is never fatal: members reconnect after a move, and invitations outlive their inviter's uptime."""

from __future__ import annotations

import re
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from coopnode.common.config import update_settings
from coopnode.common.errors import NodeError
from coopnode.node.runtime.backups import search
from coopnode.protocol.governance.invitation import parse_invitation
from tests.e2e.fault_proxy import ProxyNetwork
from tests.e2e.moving_shops import (
    BEHIND_ROUTER,
    ShopMaker,
    buy,
    create_sheet,
    get_connectivity,
    list_skus,
    lose_disk,
    restore,
    wait_for_backup,
    wait_for_full_mesh,
    wait_for_order,
)
from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_for_sync, wait_until
from tests.e2e.web_forms import FormClient
from tests.support.ports import find_free_port

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]


def start_hub_coop(make_shop: ShopMaker, hub: ShopProcess | None = None) -> list[ShopProcess]:
    """Return a reachable member and two behind routers."""
    shops = [hub or make_shop("anna"), make_shop("bert", **BEHIND_ROUTER), make_shop("cora", **BEHIND_ROUTER)]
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


def test_applicant_reconnects_after_only_reachable_member_moves(make_shop: ShopMaker) -> None:
    anna, bert, cora = start_hub_coop(make_shop)
    dave = make_shop("dave", **BEHIND_ROUTER)
    cora.stop()  # Nobody is admitted without the third teller.
    dave.cli("coop", "join", anna.rpc("coop.invite")["invitation"])
    anna.stop()
    anna.write_settings(port=str(find_free_port()))
    start_all([anna, cora, dave])
    link = wait_until(lambda: get_connectivity(anna)["address_change"], "anna to notice the move")["link"]
    for member in (bert, cora):
        member.rpc("coop.join", invitation=link)
    wait_until(lambda: "send dave this link" in anna.cli("status"), "anna to name the newcomer")

    with pytest.raises(NodeError, match="is not a member of this co-op"):
        dave.rpc("coop.join", invitation=dave.url)
    assert f"at {link}" in dave.cli("coop", "join", link)
    wait_until(lambda: dave.get_status()["is_member"], "dave to learn of the admission")
    wait_until(lambda: get_connectivity(anna)["address_change"] is None, "dave to connect")


@pytest.mark.on_file  # Members keep no backup of a PostgreSQL database.
def test_link_to_a_restored_node_shuts_out_its_old_machine(make_shop: ShopMaker, tmp_path: Path) -> None:
    anna = make_shop("anna")
    bert = make_shop("bert", **BEHIND_ROUTER)
    sheet = create_sheet(anna)
    start_all([anna, bert])
    create_coop([anna, bert])
    wait_for_backup(anna, 1)
    bert.cli("backup", str(tmp_path / "anna.backup"), "--member", "anna")
    new = make_shop("new")
    shutil.rmtree(new.home)
    restore(new, sheet, str(tmp_path / "anna.backup"))
    new.write_settings(port=str(find_free_port()))
    new.start()
    bert.cli("coop", "join", new.url)
    wait_for_full_mesh([new, bert])
    wait_until(lambda: not get_connectivity(anna)["members"]["connected"], "the old machine to be refused")


def test_member_who_has_left_finishes_open_orders(make_shop: ShopMaker) -> None:
    anna, _bert, cora = shops = start_hub_coop(make_shop)
    anna.rpc("stock.add", sku="1", listing={"title": "Bread", "price_minor": 250, "currency": "EUR"})
    wait_for_sync(shops)
    canceled_by_seller, canceled_by_buyer = orders = [buy(cora, "anna", "1") for _ in range(2)]
    for order in orders:
        wait_for_order(cora, order)
    cora.cli("coop", "leave", "--yes")
    wait_until(lambda: cora.get_status()["membership_status"] == "left", "cora to leave")
    anna.rpc("order.submit_action", order=canceled_by_seller, action="cancel")
    cora.rpc("order.submit_action", order=canceled_by_buyer, action="cancel")
    wait_for_order(cora, canceled_by_seller, "canceled")
    wait_for_order(anna, canceled_by_buyer, "canceled")


@pytest.mark.parametrize("is_reachable", [True, False], ids=["buyer_behind_router", "leaver_behind_router"])
def test_former_member_finishes_orders_with_new_keys(
    make_shop: ShopMaker, tmp_path: Path, *, is_reachable: bool
) -> None:
    anna = make_shop("anna", **({} if is_reachable else BEHIND_ROUTER))
    bert = make_shop("bert", **(BEHIND_ROUTER if is_reachable else {}))
    shops = [anna, bert] if is_reachable else [bert, anna]
    sheet = create_sheet(anna)
    start_all(shops)
    create_coop(shops)
    anna.rpc("stock.add", sku="1", listing={"title": "Bread", "price_minor": 250, "currency": "EUR"})
    wait_for_sync(shops)
    lost, after_restore, after_rotation = orders = [buy(bert, "anna", "1") for _ in range(3)]
    for order in orders:
        wait_for_order(bert, order)
    anna.cli("coop", "leave", "--yes")
    wait_until(lambda: all("'left'" in str(shop.rpc("coop.roster")) for shop in shops), "anna to leave")
    anna.cli("backup", str(tmp_path / "anna.backup"))
    bert.rpc("order.submit_action", order=lost, action="cancel")
    wait_for_order(anna, lost, "canceled")
    anna.stop()

    new = make_shop("new")
    shutil.rmtree(new.home)
    restore(new, sheet, str(tmp_path / "anna.backup"))
    new.start()
    if is_reachable:  # She cannot dial Bert, who finds out when he writes.
        bert.rpc("order.submit_action", order=after_restore, action="comment", data={"text": "Any news?"})
    wait_for_order(new, lost, "canceled")
    sender, recipient = (bert, new) if is_reachable else (new, bert)
    sender.rpc("order.submit_action", order=after_restore, action="cancel")
    wait_for_order(recipient, after_restore, "canceled")

    new.rpc("key.rotate")
    sender.rpc("order.submit_action", order=after_rotation, action="cancel")
    wait_for_order(recipient, after_rotation, "canceled")


def test_founder_who_has_left_keeps_selling_and_follows_new_addresses(make_shop: ShopMaker) -> None:
    anna, bert, cora = shops = start_hub_coop(make_shop)
    for shop, title in ((anna, "Bread"), (bert, "Bolt")):
        shop.rpc("stock.add", sku="1", listing={"title": title, "price_minor": 250, "currency": "EUR"})
    wait_for_sync(shops)
    first, second, third = orders = [buy(bert, "anna", "1") for _ in range(3)]
    for order in orders:
        wait_for_order(bert, order)
    anna.cli("coop", "leave", "--yes")
    wait_until(lambda: all("'left'" in str(shop.rpc("coop.roster")) for shop in shops), "anna to leave")
    cora.stop()

    def move(shop: ShopProcess) -> None:
        shop.stop()
        port = find_free_port()
        shop.write_settings(port=str(port), public_url=f'"http://127.0.0.1:{port}"')
        shop.start()

    move(bert)
    anna.rpc("order.submit_action", order=first, action="cancel")
    bert.rpc("order.submit_action", order=first, action="comment", data={"text": "Any news?"})
    wait_for_order(bert, first, "canceled")

    move(bert)
    anna.rpc("order.submit_action", order=second, action="cancel")
    assert "only to finish open orders" in anna.cli("coop", "join", bert.url)
    wait_for_order(bert, second, "canceled")

    move(anna)
    bert.rpc("order.submit_action", order=third, action="cancel")
    assert "only to finish open orders" in bert.cli("coop", "join", anna.url)
    wait_for_order(anna, third, "canceled")

    anna.rpc("stock.add", sku="2", listing={"title": "Rolls", "price_minor": 50, "currency": "EUR"})
    assert "completed" in anna.cli("order", "create", "2=1", "--paid", "--handed-over")
    assert "no longer a member" in anna.cli("status")
    browser = FormClient(anna.url)
    wait_until(lambda: browser.shows("/?q=", "Rolls"), "the new product to be found")
    page = browser.open("/?q=")
    assert "No longer a member" in page
    assert "Bolt" not in page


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


@pytest.mark.on_file  # Members keep no backup of a PostgreSQL database.
def test_only_reachable_member_gets_its_backup_from_holders_behind_routers(
    make_shop: ShopMaker, tmp_path: Path
) -> None:
    anna = make_shop("anna", port=find_free_port())
    sheet = create_sheet(anna)
    _, bert, cora = shops = start_hub_coop(make_shop, anna)
    url = anna.url
    assert anna.rpc("key.recovery_sheet", recovery_key=sheet)["own_addresses"] == [url]
    anna.rpc("stock.add", sku="1", listing={"title": "Bread"})
    wait_for_backup(anna, 2)
    cora.stop()
    anna.rpc("stock.add", sku="2", listing={"title": "Rolls"})
    wait_for_backup(anna, 1)
    bert.stop()
    lose_disk(anna)

    # From a file or a copied folder, under any name.
    assert "keeps those of: anna" in bert.try_cli("backup", str(tmp_path / "x"), "--member", "nobody").stderr
    bert.cli("backup", str(tmp_path / "from bert.dat"), "--member", "Ann")
    (folder,) = (
        path for path in (cora.home / "backups" / "held").iterdir() if path.name != bert.get_status()["member"]
    )
    shutil.copytree(folder, tmp_path / "stick" / "anna's things")
    for source, skus in ((tmp_path / "from bert.dat", ["1", "2"]), (tmp_path / "stick", ["1"])):
        restore(anna, sheet, str(source))
        assert list_skus(anna) == skus
        lose_disk(anna)

    # At the old address. The holder with the newest copy comes last.
    cora.start()
    with ThreadPoolExecutor(1) as pool:
        restoring = pool.submit(restore, anna, sheet, "--from", url)
        wait_until(lambda: f"Offering channels to {url}" in (cora.home / "log.txt").read_text(), "cora to find anna")
        bert.start()
        result = restoring.result()
    assert "bert has connected" in result.stderr
    assert "Could not use" not in result.stdout
    assert list_skus(anna) == ["1", "2"]
    anna.start()
    wait_for_full_mesh(shops)


@pytest.mark.on_file  # Members keep no backup of a PostgreSQL database.
def test_wizard_behind_proxy_gets_backup_from_holder_behind_router(make_shop: ShopMaker, network: ProxyNetwork) -> None:
    port = find_free_port()
    public_url = network.add_proxy("anna", lambda: ("127.0.0.1", port))
    anna, bert = shops = [make_shop("anna", port=port, public_url=public_url), make_shop("bert", **BEHIND_ROUTER)]
    sheet = create_sheet(anna)
    start_all(shops)
    create_coop(shops)
    anna.rpc("stock.add", sku="1", listing={"title": "Bread"})
    wait_for_backup(anna, 1)
    bert.stop()
    lose_disk(anna)

    anna.home.mkdir()
    update_settings(anna.home / "config.toml", {"port": port})
    anna.launch()
    link = wait_until(
        lambda: re.search(r"http://\S+/setup/link/\w+\n", (anna.home / "log.txt").read_text()), "the link"
    )
    browser = FormClient(link[0].strip())
    browser.open("/setup/sheet")
    assert "for members to connect" in browser.open("/setup/sheet", recovery_key=sheet, source=public_url)
    bert.start()
    wait_until(lambda: browser.shows("/setup", "Starting your shop"), "the restore", search.WAIT_S + 60)
    wait_until((anna.home / "control.json").exists, "the node to start")
    wait_for_full_mesh(shops)
    assert list_skus(anna) == ["1"]
