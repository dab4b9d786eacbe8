"""A crawl of every public route, including storefronts, for what moderation must remove."""

from __future__ import annotations

import io
import re
from hashlib import sha256
from itertools import product
from typing import Any

import pytest
from aiohttp import hdrs
from PIL import Image

from coopnode.common.image_processing import THUMBNAIL_SIZE_PX
from coopnode.modules.storefronts.rpc_schemas import AddSectionItem, GrantLicense, SetSection, SetStorefront
from coopnode.node.server.api import endpoints
from coopnode.node.server.app import create_runner
from coopnode.node.storage.image_store import ImageStore
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.moderation.rpc_schemas import HideTarget, UnhideTarget
from tests.shop.moderation.moderated_market import (
    GTIN,
    IMAGE_URL,
    KNIFE,
    LISTING_MARKER,
    MEMBER_MARKER,
    PRICE,
    market,
    place_hold,
    publish,
)
from tests.shop.moderation.reports import elect_steward
from tests.shop.site.crawling import find_secrets, serve_unlimited
from tests.support.guest_browser import GuestBrowser
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.support.voting import get_coop_state, run_poll
from tests.support.web_harness import HttpResponse, RunningNode

__all__ = ["market"]


def stock_all_pages(net: InMemoryCoop) -> None:
    """Put Bert's texts everywhere that a site can show them."""
    profile = {"name": "bert", "text": MEMBER_MARKER, "address": MEMBER_MARKER, "place": {"lat_e7": 1, "lon_e7": 1}}
    publish(
        net,
        "bert",
        ("profile", b"self", profile),
        ("rfq", b"steel", {"title": MEMBER_MARKER, "updated_at_ms": 1}),
        ("policy", b"post", {"kind": "ship", "name": MEMBER_MARKER, "fee_minor": 1, "currency": "EUR"}),
    )
    publish(net, "carl", ("listing", b"C-1", PRICE | {"title": "Knife", "gtin": GTIN}))
    net.run_operation("bert", rpc(GrantLicense), members=["carl"], commission_bp=100)
    for name, text in (("bert", MEMBER_MARKER), ("carl", "Well made")):
        net.run_operation(name, rpc(SetStorefront), name="Corner", text=text)
        net.run_operation(name, rpc(SetSection), storefront="corner", name="Tools")
        net.run_operation(name, rpc(AddSectionItem), storefront="corner", section="Tools", member="bert", sku="K-1")
    image = io.BytesIO()
    Image.new("RGB", (1, 1)).save(image, "WEBP")
    cache_key = f"{sha256(IMAGE_URL.encode()).hexdigest()}-{THUMBNAIL_SIZE_PX}"
    ImageStore(net.get_data_dir("anna").images).cache_image(cache_key, image.getvalue() + LISTING_MARKER.encode())


def evade(net: InMemoryCoop) -> None:
    """Rewrite the listing, and copy it under other SKUs: with its title, its GTIN, and a disguised title."""
    without_gtin = {name: value for name, value in KNIFE.items() if name != "gtin"}
    publish(
        net,
        "bert",
        ("listing", b"K-1", without_gtin | {"title": f"Blade {LISTING_MARKER}"}),
        ("listing", b"K-2", without_gtin | {"title": f"KNIFE  {LISTING_MARKER}"}),
        ("listing", b"K-3", KNIFE | {"title": f"Cutter {LISTING_MARKER}"}),
        ("listing", b"K-4", without_gtin | {"title": f"\uff2bn\u200bi\u00adfe\ufe0f {LISTING_MARKER}"}),
    )


async def crawl(node: RunningNode, net: InMemoryCoop) -> dict[str, bytes]:
    """Request every public GET route and the POST routes that read the catalog. No request contains a marker."""
    bert = net["bert"].member_id.hex()
    bodies = {}
    values = {
        "member": [bert, net["carl"].member_id.hex()],
        "sku": ["K-1", "K-2", "K-3", "F-1", "C-1"],
        "product_id": [(await node.json("/api/v1/products?q=" + GTIN))["products"][0]["id"]],
        "name": ["corner"],
        "storefront": ["corner"],
        "part": ["all"],
        "id": [poll_id.hex() for poll_id in get_coop_state(net).polls],
    }
    paths = [f"{path}?q={text}" for path in ("/", "/api/v1/products", "/api/v1/listings") for text in ("", "kni", GTIN)]
    paths += [f"{path}?member={bert}&sku=K-1" for path in ("/report", "/api/v1/proved/listing")]
    for route in create_runner(node.node).app.router.routes():
        template = route.resource.canonical if route.resource else ""
        if route.method == hdrs.METH_GET and template != endpoints.CHANGES.path and not template.startswith("/admin"):
            names = re.findall(r"{(\w+)}", template)
            for chosen in product(*(values.get(name, ["0"]) for name in names)):
                paths.append(template.format(**dict(zip(names, chosen, strict=True))))
    items = [{"member": bert, "sku": sku, "quantity": 1} for sku in ("K-1", "F-1")]
    cart = f"/cart?add={bert}:1:K-1"
    requests: list[tuple[str, str, dict[str, Any]]] = [
        *(("GET", path, {}) for path in (*paths, cart)),
        ("GET", f"/api/v1/listings/{bert}/K-1?proof=1", {"headers": {hdrs.ACCEPT: endpoints.JSON_LD}}),
        ("POST", "/api/v1/cart/estimate", {"json": {"items": items}}),
        *(("POST", f"/api/v1/shopping-lists/{name}", {"json": {"text": "knife\nfork"}}) for name in ("match", "plan")),
        *(("POST", f"/list{name}", {"data": {"text": "knife\nfork"}}) for name in ("", "/plan", "/shopping.ics")),
    ]
    for method, path, options in requests:
        async with node.client.request(method, node.url + path, allow_redirects=False, **options) as response:
            assert response.status not in (429, 500), path
            bodies[f"{method} {path}"] = await response.read()
    guest = GuestBrowser(node)
    await guest.add_to_cart((bert, "K-1", 1), (bert, "F-1", 1))
    return bodies | {path: (await guest.get(path)).text.encode() for path in ("/cart", "/cart/checkout")}


def find_leaks(bodies: dict[str, bytes], marker: str) -> set[str]:
    return {source for source, body in bodies.items() if find_secrets([marker.encode()], {source: body})}


async def check_out(node: RunningNode, seller: str, sku: str) -> HttpResponse:
    order = {"member": seller, "items": [{"sku": sku, "quantity": 1}]}
    return await node.request("POST", "/api/v1/checkout", json={"orders": [order], "customer": {"name": "Gil"}})


async def test_hiding_empties_a_running_site_and_can_be_undone(market: InMemoryCoop) -> None:
    stock_all_pages(market)
    bert = market["bert"].member_id.hex()
    async with serve_unlimited(market) as node:
        before = await crawl(node, market)  # The control, which also fills the caches.
        etag = (await node.get("/api/v1/listings")).headers["ETag"]
        async with node.client.get(node.url + endpoints.CHANGES.path) as events:
            await events.content.readuntil(b"\n\n")
            await node.perform(rpc(HideTarget), member="bert", reason="Sells weapons")
            hidden = await crawl(node, market)
            node.node.recent_changes.record_block(10**6)
            assert f'"kind":"catalog","member":"{bert}"'.encode() in await events.content.readuntil(b'"block"')
        assert (await node.get("/api/v1/listings", headers={"If-None-Match": etag})).status == 200
        assert (await check_out(node, bert, "F-1")).status == 404
        await node.perform(rpc(UnhideTarget), member="bert")
        assert LISTING_MARKER in (await node.get("/api/v1/listings?q=kni")).text
    controls = " ".join(find_leaks(before, LISTING_MARKER))
    for part in (
        "/image/",
        "/shop/",
        "/product/",
        "/proof/",
        "/proved/listings",
        "/export/",
        "/cart",
        "/list/",
        "/report",
    ):
        assert part in controls
    assert {"GET /rfqs", "GET /api/v1/members", f"GET /shop/{bert}/corner"} <= find_leaks(before, MEMBER_MARKER)
    assert find_leaks(hidden, LISTING_MARKER) == find_leaks(hidden, MEMBER_MARKER) == set()
    assert not [
        path
        for path in ("/members", "/goal", "/sitemap.xml", "/sitemap/pages.xml")
        if bert.encode() in hidden[f"GET {path}"]
    ]


@pytest.mark.parametrize(
    "decision",
    [
        "hidden listing",
        "suspended member",
        *(pytest.param(f"held {name}", marks=pytest.mark.long) for name in ("listing", "member")),
    ],
)
async def test_no_public_route_shows_what_is_moderated(market: InMemoryCoop, decision: str) -> None:
    stock_all_pages(market)
    bert = market["bert"].member_id.hex()
    is_listing = decision.endswith("listing")
    if decision == "hidden listing":
        market.run_operation("anna", rpc(HideTarget), member="bert", sku="K-1", reason="Recalled")
    elif decision == "suspended member":
        run_poll(market, {"anna": "yes", "carl": "yes"}, effect={"kind": "suspend", "member": "bert", "for_ms": DAY_MS})
    else:
        elect_steward(market)
        place_hold(market, "K-1" if is_listing else "")
    evade(market)
    assert market["anna"].get_titles(market["bert"]) == market["bert"].get_titles(), "replication continues"
    async with serve_unlimited(market) as node:
        bodies = await crawl(node, market)
        assert [(await check_out(node, bert, sku)).status for sku in ("K-1", "K-2")] == [404, 404]
        assert (await node.json("/api/v1/listings"))["total"] == 1 + is_listing
    assert find_leaks(bodies, LISTING_MARKER) == set()
    assert bool(find_leaks(bodies, MEMBER_MARKER)) == is_listing
    assert b"K-" not in bodies[f"GET /sitemap/{bert}/all.xml"]
