"""Prices that look lower than they are, as buyers and members see it on a third node."""

from __future__ import annotations

import json
import re
from html import unescape
from pathlib import Path
from typing import Any

from tests.support.admin_session import log_in_admin
from tests.support.web_harness import LocalCoop, listing_record, running_node, stock_record


async def test_high_deposit_wins_nothing_and_is_named(tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    cora, anna, bert = coop.create("Cora", "Anna", "Bert")
    honey: dict[str, Any] = {"gtin": "4006381333931", "currency": "EUR", "unit": "KGM", "pack_milli": 500}
    anna.publish_records(
        [
            listing_record("honest", "Forest honey", price_minor=800, **honey),
            listing_record("bottle", "Still water", price_minor=19, deposit_minor=25, currency="EUR"),
            listing_record("carton", "Spring water", price_minor=30, currency="EUR"),
        ]
    )
    bert.publish_records([listing_record("shifted", "Forest honey", price_minor=1, deposit_minor=999, **honey)])
    coop.sync()
    async with running_node(cora) as node:
        for sort in ("price", "unit_price"):
            (product,) = json.loads((await node.get(f"/api/v1/products?q=honey&sort={sort}")).text)["products"]
            assert (product["listing"]["sku"], product["lowest_price"]["minor"]) == ("honest", 800)
        water = json.loads((await node.get("/api/v1/products?q=water&sort=price")).text)["products"]
        assert [item["listing"]["sku"] for item in water] == ["bottle", "carton"]

        results = (await node.get("/?q=honey")).text
        assert ("8.00" in results, "0.01" in results) == (True, False)
        for path in ("/product/{}", f"/listing/{anna.context.member_id.hex()}/honest"):
            page = (await node.get(path.format(product["id"]))).text
            purchase_box, _, other_sellers = page.partition('<h2 id="offers">')
            assert ":honest" in purchase_box
            assert "9.99 refundable deposit" in other_sellers

        treasury = (await (await log_in_admin(node)).get("/admin/treasury")).text
        link = re.search(r'1 listing has a deposit.*?href="(.*?)"', treasury, re.DOTALL)
        assert link is not None
        flagged = (await node.get(unescape(link[1]))).text
        assert ("/shifted" in flagged, "water" in flagged) == (True, False)
    coop.close()


async def test_net_and_sold_out_prices_win_nothing(tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    cora, anna, bert = coop.create("Cora", "Anna", "Bert")
    oil: dict[str, Any] = {"gtin": "4006381333931", "currency": "EUR", "tax_bp": 1_900}
    anna.publish_records([listing_record("gross", "Olive oil", price_minor=674, **oil)])
    bert.publish_records(
        [
            listing_record("net", "Olive oil", price_minor=601, tax_included=False, **oil),
            listing_record("gone", "Olive oil", price_minor=100, **oil),
            stock_record("gone", updated_at_ms=1, quantity_milli=0),
        ]
    )
    coop.sync()
    async with running_node(cora) as node:
        (product,) = json.loads((await node.get("/api/v1/products?q=oil&sort=price")).text)["products"]
        assert (product["listing"]["sku"], product["lowest_price"]["minor"]) == ("gross", 674)
        (product,) = json.loads((await node.get("/api/v1/products?q=oil&price_from=700")).text)["products"]
        assert (product["listing"]["sku"], product["lowest_price"]["minor"]) == ("net", 715)
        assert re.findall(r'class="price">(?:from )?(€[0-9.]+)', (await node.get("/?q=oil")).text) == ["€6.74"]
    coop.close()
