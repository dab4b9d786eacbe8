"""Publishing, gossip, search and voting across processes, including SIGKILL, restores and duplicate nodes."""

from __future__ import annotations

import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from coopnode.node.storage.import_draft import ImportDraft
from tests.e2e.shop_process import (
    ShopProcess,
    count_yes_no,
    create_coop_with_cli,
    get_proposal_state,
    wait_for_same_roots,
    wait_until,
    write_stock_csv,
)

pytestmark = pytest.mark.e2e
StartShop = Callable[[str], ShopProcess]


def test_five_nodes_agree_on_catalogs_and_tally(start_shop: StartShop, tmp_path: Path) -> None:
    shops = [start_shop(name) for name in ("ash", "birch", "cedar", "elm", "fir")]
    create_coop_with_cli(shops)
    for number, shop in enumerate(shops):
        stock = write_stock_csv(tmp_path / f"{number}.csv", 20 + number)
        shop.cli("stock", "import", str(stock))
    shops[0].cli("stock", "set", "S000003", "12")

    roots = wait_for_same_roots(shops, 5)
    assert len(set(roots.values())) == 5

    # A node that sells none of these products still serves their price, stock and age.
    buyer = shops[4]
    seller = shops[0].get_status()["member"]
    wait_until(
        lambda: buyer.get("/api/v1/listings?q=oak")["total"] == sum(range(20, 25)), "everything to be searchable"
    )
    listing = buyer.get(f"/api/v1/listings/{seller}/S000003")
    assert (listing["title"], listing["price"]["text"]) == ("Article 3 of oak", "1.50 EUR")
    assert listing["stock"][0]["quantity"] == "12"
    assert 0 <= listing["age_s"] < 600
    assert listing["member_name"] == "ash"

    proposal = shops[1].cli_json("vote", "propose", "Open on Sundays?", "--closes", "10m")["id"]
    for shop in shops:
        wait_until(lambda shop=shop: get_proposal_state(shop, proposal) == "open", "the vote to be open")  # type: ignore[misc]
    for shop, choice in zip(shops, ("yes", "yes", "no", "abstain", "yes"), strict=True):
        shop.cli("vote", "cast", proposal, choice)
    shops[2].cli("vote", "cast", proposal, "yes")  # Replaces the earlier ballot.
    wait_until(lambda: "has been received" in shops[2].cli("vote", "show", proposal), "the tellers to confirm")
    for shop in shops:
        tally = wait_until(
            lambda shop=shop: (
                count_yes_no(current := shop.cli_json("vote", "show", proposal)["tally"]) == [4, 0] and current
            ),  # type: ignore[misc]
            "the tallies to match",
        )
        assert (tally["voters"], tally["abstentions"], tally["eligible"]) == (5, 1, 5)
    for shop in shops:
        shop.stop()


def test_offline_sellers_listings_are_served_by_peers(start_shop: StartShop, tmp_path: Path) -> None:
    shops = [start_shop(name) for name in ("ash", "birch", "cedar")]
    create_coop_with_cli(shops)
    shops[2].cli("stock", "import", str(write_stock_csv(tmp_path / "stock.csv", 30)))
    seller = shops[2].get_status()["member"]
    wait_until(lambda: seller in shops[0].get_state_roots(), "the catalog to arrive")
    shops[2].stop()
    wait_until(lambda: shops[0].get("/api/v1/listings?q=oak")["total"] == 30, "the listings to be searchable")
    listing = shops[0].get(f"/api/v1/listings/{seller}/S000007")
    assert listing["title"] == "Article 7 of oak"
    assert listing["age_s"] >= 0
    assert listing["as_of_ms"] > 0


def test_kill_during_import_is_atomic(start_shop: StartShop, tmp_path: Path) -> None:
    shops = [start_shop(name) for name in ("ash", "birch", "cedar")]
    create_coop_with_cli(shops)
    victim = shops[1]
    stock = write_stock_csv(tmp_path / "large.csv", 30_000)
    command = [sys.executable, "-m", "coopnode", "--home", str(victim.home), "stock", "import", str(stock)]
    draft = ImportDraft(victim.home / "import.draft")
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as import_process:
        wait_until(lambda: draft.count("listing") > 1_000, "the import to be in progress")
        victim.kill()
        assert import_process.wait(60) != 0
    victim.start()
    assert victim.cli_json("stock", "list")["total"] == 0
    assert draft.count("listing") == 0
    victim.cli("stock", "import", str(stock))
    assert victim.cli_json("stock", "list", "--limit", "1")["total"] == 30_000
    member = victim.get_status()["member"]
    wait_until(lambda: all(shop.get_state_roots().get(member) for shop in shops), "the catalog to reach all nodes")
    assert len({shop.get_state_roots()[member] for shop in shops}) == 1


def test_sync_resumes_after_kill(start_shop: StartShop, tmp_path: Path) -> None:
    author = start_shop("ash")
    author.cli("coop", "create", "Test co-op", "--charter", "fast")
    author.cli("stock", "import", str(write_stock_csv(tmp_path / "large.csv", 60_000)))
    invitation = author.cli_json("coop", "invite")["invitation"]
    follower = start_shop("birch")
    follower.cli("coop", "join", invitation)
    # Staged chunks without a head mean that trie sync is in progress. On a fast machine it may already be done.
    wait_until(
        lambda: (
            follower.query_count("SELECT count(*) FROM chunks") > 20
            or follower.query_count("SELECT count(*) FROM streams WHERE head IS NOT NULL")
        ),
        "trie sync to be in progress",
    )
    follower.kill()
    before = follower.query_count("SELECT count(*) FROM chunks")
    assert before > 0
    follower.start()
    member = author.get_status()["member"]
    wait_until(
        lambda: follower.get_state_roots().get(member) == author.get_state_roots()[member], "the catalog to be complete"
    )
    wait_until(
        lambda: follower.get("/api/v1/listings?q=oak")["total"] == 120_000 // 2,
        "each listing to be indexed exactly once",
    )
    assert follower.query_count("SELECT count(*) FROM chunks WHERE staged = 1") == 0


@pytest.mark.on_file
def test_node_restored_from_old_copy_publishes_without_fork(start_shop: StartShop, tmp_path: Path) -> None:
    shops = [start_shop(name) for name in ("ash", "birch", "cedar")]
    create_coop_with_cli(shops)
    victim = shops[2]
    victim.cli("stock", "import", str(write_stock_csv(tmp_path / "stock.csv", 10)))
    member = victim.get_status()["member"]
    wait_until(lambda: shops[0].get_state_roots().get(member), "the catalog to arrive")
    victim.stop()
    shutil.copytree(victim.home, tmp_path / "backup")  # Includes the high-water mark.
    victim.start()
    victim.cli("stock", "add", "NEW-1", "Sold since the backup")
    wait_until(lambda: shops[0].get("/api/v1/listings?q=backup")["total"] == 1, "the new listing to arrive")
    epoch_before = victim.get_status()["published_version"]["epoch"]
    victim.kill()
    shutil.rmtree(victim.home)
    shutil.copytree(tmp_path / "backup", victim.home)

    victim.start()
    wait_until(lambda: victim.get_status()["publication"]["state"] == "ready", "the restored node to be ready")
    assert victim.get_status()["published_version"]["epoch"] == epoch_before + 1
    victim.cli("stock", "set", "S000001", "99")
    wait_until(
        lambda: shops[0].get(f"/api/v1/listings/{member}/S000001")["stock"][0]["quantity"] == "99",
        "the update to arrive",
    )
    # Nothing that a peer had is lost, and no node has seen two heads with the same version.
    assert victim.get(f"/api/v1/listings/{member}/NEW-1")["title"] == "Sold since the backup"
    wait_for_same_roots([shops[0], shops[1], victim], 3)
    assert [shop.get_status()["equivocations"] for shop in shops] == [0, 0, 0]


@pytest.mark.on_file
def test_duplicate_nodes_halt_until_takeover(start_shop: StartShop, tmp_path: Path) -> None:
    shops = [start_shop(name) for name in ("ash", "birch", "cedar")]
    create_coop_with_cli(shops)
    original = shops[2]
    original.cli("stock", "import", str(write_stock_csv(tmp_path / "stock.csv", 5)))
    member = original.get_status()["member"]
    wait_until(lambda: shops[0].get_state_roots().get(member), "the catalog to arrive")
    original.stop()
    duplicate = ShopProcess(tmp_path / "twin")
    shutil.copytree(original.home, duplicate.home)
    original.start()
    wait_until(lambda: original.get_status()["publication"]["state"] == "ready", "the original to be ready")
    duplicate.start()
    try:
        wait_until(lambda: original.get_status()["publication"]["state"] == "halted", "the original to halt")
        wait_until(lambda: duplicate.get_status()["publication"]["state"] == "halted", "the duplicate to halt")
        result = original.try_cli("vote", "propose", "May I?")
        assert result.returncode == 1
        assert "coopnode recover" in result.stderr
        original.cli("stock", "set", "S000002", "41")  # Queued until publishing resumes.
    finally:
        duplicate.kill()
    original.cli("recover", "--yes")
    wait_until(lambda: original.get_status()["publication"]["state"] == "ready", "the original to resume")
    wait_until(
        lambda: shops[0].get(f"/api/v1/listings/{member}/S000002")["stock"][0]["quantity"] == "41",
        "the queued update to arrive",
    )
    assert [shop.get_status()["equivocations"] for shop in shops] == [0, 0, 0]


def test_join_rejects_truncated_invitation_and_reconnects_a_member(start_shop: StartShop) -> None:
    first = start_shop("ash")
    second = start_shop("birch")
    first.cli("coop", "create", "One")
    invitation = first.cli_json("coop", "invite")["invitation"]
    damaged = second.try_cli("coop", "join", invitation[:-12])
    assert damaged.returncode == 1
    assert "invitation" in damaged.stderr
    assert "Traceback" not in damaged.stderr
    second.cli("coop", "join", invitation)
    wait_until(lambda: second.get_status()["is_member"], "the newcomer to be admitted")
    second.cli("coop", "join", invitation)
    assert len(first.rpc("coop.roster")["members"]) == 2
