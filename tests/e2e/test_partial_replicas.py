"""Full, scoped and light replicas as processes: what each stores and serves, and recovery from SIGKILL."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from tests.e2e.shop_process import ShopProcess, create_coop_with_cli, wait_until, write_stock_csv

pytestmark = pytest.mark.e2e
StartShop = Callable[[str], ShopProcess]


def get_coverage(shop: ShopProcess, member: str) -> tuple[int, list[str], bool]:
    info = shop.get(f"/api/v1/members/{member}")
    return info["listings"], info["remote_collections"], info["as_of_ms"] is not None


def have_same_frontier(shops: list[ShopProcess]) -> bool:
    return len({shop.get("/api/v1/status")["frontier"] for shop in shops}) == 1


def has_coverage(shop: ShopProcess, member: str, expected: object) -> bool:
    return get_coverage(shop, member) == expected


def test_full_scoped_and_light_replicas(start_shop: StartShop, tmp_path: Path) -> None:
    shops = [start_shop(name) for name in ("ash", "birch", "cedar")]
    ash, birch, cedar = shops
    create_coop_with_cli(shops)
    members: dict[str, str] = {shop.home.name: shop.get_status()["member"] for shop in shops}
    for shop, settings in (
        (birch, {"replica": '"scoped"', "replica_members": '["ash"]', "replica_collections": '["listing"]'}),
        (cedar, {"replica": '"light"'}),
    ):
        shop.stop()
        shop.write_settings(**settings)
        shop.start()
    for number, shop in enumerate(shops):
        shop.cli("stock", "import", str(write_stock_csv(tmp_path / f"{number}.csv", 1_500 + number)))
    birch.kill()  # Possibly during trie sync.
    birch.start()

    wait_until(lambda: have_same_frontier(shops), "all frontiers to match")
    wait_until(lambda: get_coverage(ash, members["cedar"]) == (1_502, [], True), "the full replica to have everything")
    wait_until(
        lambda: get_coverage(birch, members["ash"]) == (1_500, ["stock"], True),
        "the scoped replica to have ash's listings",
    )
    for shop, name, count in ((birch, "cedar", 1_502), (cedar, "ash", 1_500)):
        expected = count, ["listing", "stock"], True
        wait_until(partial(has_coverage, shop, members[name], expected), "the summaries of the other catalogs")
    assert "Replica: scoped: members ash; collections listing." in birch.cli("status")
    assert "Replica: light (stores no" in cedar.cli("status")
    assert sorted(entry["replica"] for entry in ash.cli_json("peers")["peers"]) == ["light", "scoped"]
    size_query = "SELECT sum(length(body)) FROM chunk_bodies"
    assert 2 * cedar.query_count(size_query) < ash.query_count(size_query)

    # A buyer searches each node for the products of ash and cedar.
    wait_until(lambda: ash.get("/api/v1/listings?q=oak")["total"] == 4_503, "everything to be searchable at ash")
    for shop in (birch, cedar):
        results = shop.get("/api/v1/listings?q=oak&limit=5")
        assert (results["total"], len(results["listings"]), results["note"]) == (4_503, 5, "")
        assert shop.get(f"/api/v1/listings/{members['ash']}/S000003")["title"] == "Article 3 of oak"
    # An offline seller's listings come from the full replica. Without one, the response carries a note.
    ash_id = members["ash"]
    cedar.stop()
    entry = birch.get(f"/api/v1/listings/{members['cedar']}/S000007")
    assert entry["title"] == "Article 7 of oak"
    ash.stop()
    response = birch.get("/api/v1/listings?q=oak")
    assert "cannot be searched right now" in response["note"]
    entry = birch.get(f"/api/v1/listings/{ash_id}/S000904")
    assert (entry["title"], entry["stock"]) == ("Article 904 of oak", []), (
        "the listing is replicated but its stock is not"
    )

    # Switching back to a full replica fetches everything.
    ash.start()
    cedar.start()
    birch.stop()
    birch.write_settings(replica='"full"', replica_members="[]", replica_collections="[]")
    birch.start()
    wait_until(lambda: get_coverage(birch, members["cedar"]) == (1_502, [], True), "birch to have everything")
    for shop in shops:
        shop.stop()
