"""Moderation from a buyer's report to a hold, and a crawl of every public route for what must be gone.

Routes come from the router, so a new one is crawled without a change here. Anna runs the site, Bert sells the offending
listing, and Carl resells it and is the steward.
"""

from __future__ import annotations

import io
import re
from dataclasses import replace
from hashlib import sha256
from itertools import product
from typing import Any

import pytest
from aiohttp import hdrs
from PIL import Image

from coopnode.common.errors import NodeError
from coopnode.common.image_processing import THUMBNAIL_SIZE_PX
from coopnode.modules.storefronts.rpc_schemas import AddSectionItem, GrantLicense, SetSection, SetStorefront
from coopnode.node.catalog.visibility import load_visibility
from coopnode.node.server.api import endpoints
from coopnode.node.server.app import create_runner
from coopnode.node.state import own_records
from coopnode.node.state.publisher import HaltReason
from coopnode.node.storage.image_store import ImageStore
from coopnode.protocol.catalog.records import HIDDEN
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.buyers.guests.rpc_schemas import EraseGuestData
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.moderation import notifications as moderation
from coopnode.shop.moderation import reports
from coopnode.shop.moderation.rpc_schemas import GetModerationLog, HideTarget, ListReports, ProposeHold, UnhideTarget
from coopnode.shop.moderation.tables import ListingReportTable
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from tests.shop.moderation.reports import REPORT, elect_steward
from tests.shop.site.crawling import find_secrets, serve_unlimited
from tests.support.admin_session import log_in_admin
from tests.support.guest_browser import GuestBrowser
from tests.support.html_pages import parse_page
from tests.support.members import InMemoryCoop
from tests.support.notifications import take_due_emails
from tests.support.rpc import rpc
from tests.support.served_members import serve_member
from tests.support.voting import WINDOW_MS, advance_time, cast_ballots, get_coop_state, run_poll
from tests.support.web_harness import HttpResponse, RunningNode

pytestmark = pytest.mark.slow

LISTING_MARKER = "qqbanned"
MEMBER_MARKER = "zzbarred"
GTIN = "4006381333931"
IMAGE_URL = "https://bert.example/knife.jpg"
PRICE = {"price_minor": 900, "currency": "EUR"}
KNIFE = PRICE | {
    "title": f"Knife {LISTING_MARKER}",
    "text": LISTING_MARKER,
    "brand": LISTING_MARKER,
    "category": [LISTING_MARKER],
    "attributes": {"edge": LISTING_MARKER},
    "gtin": GTIN,
    "image_urls": [IMAGE_URL],
}


def publish(net: InMemoryCoop, name: str, *rows: tuple[str, bytes, dict[str, Any] | None]) -> None:
    net.run_operation(name, lambda tx, context: own_records.publish_records(tx, context, rows))


@pytest.fixture
def market(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop("anna", "bert", "carl")
    for name in net.members:
        net.run_operation(name, lambda tx, context: context.publish_contact(tx, []))
    publish(net, "bert", ("listing", b"K-1", KNIFE), ("listing", b"F-1", PRICE | {"title": f"Fork {MEMBER_MARKER}"}))
    return net


def place_hold(net: InMemoryCoop, sku: str, by: str = "carl") -> str:
    proposal = net.run_operation(
        by, rpc(ProposeHold), member="bert", sku=sku, reason="Recalled", for_ms=90 * DAY_MS, window_ms=WINDOW_MS
    )
    advance_time(net, 1)
    return str(proposal["id"])


def list_sites_showing(net: InMemoryCoop, sku: str) -> list[str]:
    """Return the nodes that would price one of Bert's listings."""
    return [
        name
        for name, member in net.members.items()
        if member.context.database.read(
            lambda tx, context=member.context: SellerTerms(tx, context, net["bert"].member_id).get_listing(sku)  # type: ignore[misc]
        )
    ]


def list_statements(net: InMemoryCoop) -> list[str]:
    """Return and mark as sent the emails that Bert is due."""
    context = net["bert"].context
    due = context.database.read(moderation.get_due_statements, context, "https://bert.example", DeliveryChannel.EMAIL)
    for statement in due:
        context.write(moderation.mark_statement_sent, context, statement.notification_id, DeliveryChannel.EMAIL)
    return [statement.body["text"] for statement in due]


# The crawl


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
    """Rewrite the listing, and copy it under other SKUs: once with its title and once with its GTIN."""
    without_gtin = {name: value for name, value in KNIFE.items() if name != "gtin"}
    publish(
        net,
        "bert",
        ("listing", b"K-1", without_gtin | {"title": f"Blade {LISTING_MARKER}"}),
        ("listing", b"K-2", without_gtin | {"title": f"KNIFE  {LISTING_MARKER}"}),
        ("listing", b"K-3", KNIFE | {"title": f"Cutter {LISTING_MARKER}"}),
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


# Hiding and holds


def test_hiding_is_local_and_disclosed_to_all_members(market: InMemoryCoop) -> None:
    for member, fields in (("bert", {"reason": " "}), ("bert", {"sku": "none"}), ("anna", {})):
        with pytest.raises(NodeError):
            market.run_operation("anna", rpc(HideTarget), **{"member": member, "reason": "Why not", **fields})
    market.run_operation("anna", rpc(HideTarget), member="bert", sku="K-1", reason="Recalled")
    assert list_sites_showing(market, "K-1") == ["bert", "carl"]
    (statement,) = list_statements(market)
    assert statement.startswith("anna has hidden listings of yours on their site.\n\nK-1: Recalled")
    assert list_statements(market) == []
    market.run_operation("anna", rpc(UnhideTarget), member="bert", sku="K-1")
    assert list_sites_showing(market, "K-1") == ["anna", "bert", "carl"]
    (entry,) = market.run_operation("carl", rpc(GetModerationLog))["hidden"]
    assert (entry["site_name"], entry["reason"], bool(entry["ended_ms"])) == ("anna", "Recalled", True)


def test_hiding_applies_while_publishing_is_on_hold(market: InMemoryCoop) -> None:
    context = market["anna"].context
    context.write(context.publisher.halt, HaltReason.DUPLICATE_NODE)
    assert "anna" in list_sites_showing(market, "K-1")
    result = market.run_operation("anna", rpc(HideTarget), member="bert", sku="K-1", reason="Recalled")
    assert (result["is_published"], list_sites_showing(market, "K-1")) == (False, ["bert", "carl"])
    context.write(context.publisher.take_over)
    market.connect("anna")
    assert len(market.run_operation("carl", rpc(GetModerationLog))["hidden"]) == 1


def test_another_members_record_hides_nothing(market: InMemoryCoop) -> None:
    key = market["bert"].member_id
    publish(market, "carl", (HIDDEN, key, {"at_ms": 1, "reason": "Rival"}), (HIDDEN, b"short", {}))
    assert list_sites_showing(market, "K-1") == ["anna", "bert"]
    assert len(market.run_operation("anna", rpc(GetModerationLog))["hidden"]) == 1


def test_unconfirmed_hold_lapses_without_a_block(market: InMemoryCoop) -> None:
    elect_steward(market)
    with pytest.raises(NodeError, match="Only an elected steward"):
        place_hold(market, "K-1", by="anna")
    place_hold(market, "K-1")
    assert (list_sites_showing(market, "K-1"), len(list_sites_showing(market, "F-1"))) == ([], 3)
    assert list_statements(market)[0].startswith("Your listing K-1 is on hold on every site until")
    market.clock.tick(10 * 24 * 60)
    assert len(list_sites_showing(market, "K-1")) == 3
    with pytest.raises(NodeError, match="was not confirmed"):
        place_hold(market, "F-1")


@pytest.mark.parametrize(("choice", "site_count"), [("yes", 0), ("no", 3)])
def test_vote_confirms_or_lifts_a_hold(market: InMemoryCoop, choice: str, site_count: int) -> None:
    elect_steward(market)
    cast_ballots(market, place_hold(market, "K-1"), anna=choice, carl="yes")
    advance_time(market)
    assert len(list_sites_showing(market, "K-1")) == site_count
    market.clock.tick(11 * 24 * 60)
    context = market["anna"].context
    assert bool(context.database.read(load_visibility, context).targets) == (choice == "yes")


async def test_existing_order_and_own_profile_survive_a_hold(market: InMemoryCoop) -> None:
    publish(market, "anna", ("listing", b"A-1", KNIFE), ("profile", b"self", {"name": "anna", "text": "Since 1912"}))
    async with serve_member(market) as node:
        order_path = await GuestBrowser(node).buy((market["anna"].member_id.hex(), "A-1", 1))
    market.stop("anna")
    market.start("anna")
    market.connect("anna")
    elect_steward(market)
    market.run_operation("carl", rpc(ProposeHold), member="anna", reason="Recalled", for_ms=DAY_MS)
    advance_time(market, 1)
    async with serve_member(market) as node:
        admin = await log_in_admin(node)
        assert LISTING_MARKER in (await node.get(order_path)).text
        assert "Since 1912" in (await admin.get("/admin/profile")).text
        assert "Listings of yours are hidden" in (await admin.get("/admin")).text
        assert "On hold, awaiting vote" in (await admin.get("/admin/moderation")).text


# Reports


async def send_report(node: RunningNode, net: InMemoryCoop, **fields: str) -> HttpResponse:
    form = {"member": net["bert"].member_id.hex(), "sku": "K-1"} | REPORT | fields
    return await node.request("POST", "/report", data={name: value for name, value in form.items() if value})


async def test_report_reaches_the_operator_and_the_decision_reaches_the_reporter(market: InMemoryCoop) -> None:
    context = market["anna"].context
    bert = market["bert"].member_id.hex()
    context.config = replace(
        context.config, smtp_server="127.0.0.1:1", email="anna@x.example", guest_checkouts_per_hour=0
    )

    def take_emails() -> list[tuple[str, str]]:
        due = context.write(take_due_emails, context, "")
        return [(email.recipient.address if email.recipient else "", email.body["text"]) for email in due if email.body]

    async with serve_member(market) as node:
        assert f"/report?member={bert}&amp;sku=K-1" in (await node.get(f"/listing/{bert}/K-1")).text
        path = (await send_report(node, market, email="rosa@example.org")).headers["Location"]
        await send_report(node, market, email="never@example.org")
        assert "We have received your report" in (await node.get(path)).text
        assert (await node.get(path[:-1] + "g")).status == 404
        emails = take_emails()
        assert [address for address, _ in emails] == ["", "rosa@example.org", "never@example.org"]
        assert not [text for _, text in emails if "Recalled" in text or "Rosa" in text]
        confirmed = await node.request("POST", re.findall(r"/email/confirm/\S+", emails[1][1])[0])
        assert confirmed.headers["Location"] == path

        admin = await log_in_admin(node)
        assert "2 reports from buyers await" in (await admin.get("/admin")).text
        assert "Recalled in May" in parse_page(await admin.get("/admin/moderation")).text
        assert (await admin.post_form("/admin/moderation/hide", member=bert, sku="K-1", reason="")).status == 400
        await admin.post_form("/admin/moderation/hide", member=bert, sku="K-1", reason="Safety notice 17")
        assert "Safety notice 17" in (await admin.get("/admin/moderation/log")).text
        assert "We no longer show this listing. Safety notice 17" in parse_page(await node.get(path)).text
        assert [(address, path in text) for address, text in take_emails()] == [("rosa@example.org", True)]

        assert (await node.perform(rpc(EraseGuestData), email="Never@example.org"))["reports"] == 1
        assert (await node.request("POST", f"{path}/erase")).status == 200
        assert (await node.get(path)).status == 404
        assert "example.org" not in await node.node.read(lambda tx: repr(tx.table(ListingReportTable).list_page(9, 0)))


async def test_reports_are_validated_limited_and_expire(market: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coopnode.shop.buyers.guest_quota.get_client_key", lambda _: "203.0.113.7")
    async with serve_member(market) as node:
        for field, value in (("category", "x"), ("explanation", "\0"), ("email", "rosa"), ("good_faith", "")):
            response = await send_report(node, market, **{field: value})
            assert (response.status, f'id="{field}-error"' in response.text, "Rosa" in response.text) == (
                400,
                True,
                True,
            )
        responses = [await send_report(node, market) for _ in range(11)]
        assert [response.status for response in responses] == [303] * 10 + [429]
        assert (await node.request("POST", "/goal", data={})).status == 400, "other features have their own limits"

        first = responses[0].headers["Location"]
        admin = await log_in_admin(node)
        await admin.post_form("/admin/moderation/dismiss", report=first.split("/")[2][:8], reason="Not this model")
        assert "decided not to hide this listing. Not this model" in parse_page(await node.get(first)).text
        for days, remaining in ((29, 10), (2, 9), (150, 0)):
            market.clock.tick(days * 24 * 60)
            await node.node.write(reports.erase_expired_reports, node.node.context)
            assert (await node.perform(rpc(ListReports), include_decided=True))["total"] == remaining
