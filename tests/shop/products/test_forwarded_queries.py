"""A shop on a partial replica shows, buys and hides products that it does not store."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import Any

from coopnode.node.storage import Transaction
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.moderation.rpc_schemas import HideTarget
from tests.support.partial_replicas import NAILS, get, run_shops


async def test_write_operation_fetches_the_listings_that_it_needs(tmp_path: Path) -> None:
    async with run_shops(tmp_path) as (cluster, anna, bert, _):

        def save_price(sku: str, tx: Transaction) -> Any:
            attempts = tx.meta.get("attempts") or b""
            tx.meta.set("attempts", attempts + b"x")
            listing = SellerTerms(tx, bert.context, anna.context.member_id).get_listing(sku)
            return (listing and listing["price_minor"], attempts)

        assert await bert.node.run_action(partial(save_price, "H-1")) == (4_248, b""), "the first try is rolled back"
        await cluster.stop("anna")
        await cluster.stop("cleo")
        assert await bert.node.run_action(partial(save_price, "H-1")) == (4_248, b"x"), "cached"
        assert await bert.node.run_action(partial(save_price, NAILS)) == (None, b"xx")


async def test_forwarded_results_omit_what_this_site_hides(tmp_path: Path) -> None:
    async with run_shops(tmp_path) as (_, anna, bert, _):
        seller = anna.context.member_id.hex()
        product_id = (await get(bert, "/api/v1/products", q="hammer"))[1]["products"][0]["id"]
        paths = ["/?q=", "/api/v1/listings", "/api/v1/products", "/api/v1/proved/listings"]
        paths += [f"/product/{product_id}", f"/listing/{seller}/H-1", f"/api/v1/proof/listing/{seller}/H-1"]
        assert [path for path in paths if "Claw" in str(await get(bert, path))] == paths
        await bert.node.execute(HideTarget(seller, "Recalled", "H-1"))
        assert [path for path in paths if "Claw" in str(await get(bert, path))] == []
        assert (await get(bert, f"/listing/{seller}/H-1"))[0] == 404
        assert "Claw" in str(await get(anna, "/api/v1/listings"))


async def test_shop_pages_show_forwarded_results_or_say_that_they_are_missing(tmp_path: Path) -> None:
    async with run_shops(tmp_path) as (cluster, anna, bert, _):
        _, page = await get(bert, "/", q="hammer")
        assert "Claw hammer" in page.decode()
        me = anna.context.member_id.hex()
        _, page = await get(bert, "/", q="", seller=me, price="4000-", sort="price")
        assert "Claw hammer" in page.decode()
        assert "Nails" not in page.decode()
        await cluster.stop("anna")
        await cluster.stop("cleo")
        status, page = await get(bert, f"/listing/{me}/{NAILS}")
        assert status == 503
        assert "sites that have this product information cannot be reached right now" in page.decode()
        status, page = await get(bert, "/", q="hammer")
        assert (status, "cannot be searched right now" in page.decode()) == (200, True)
