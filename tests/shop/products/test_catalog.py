"""Public catalog pages, template filters and the HTML checks shared by all page tests."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from coopnode.node.governance.rpc_schemas import CastBallot, CommentOnProposal, CreateProposal
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.site import filters
from tests.support.html_pages import HOSTILE_TEXT, parse_page
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node, stock_record

pytestmark = pytest.mark.quick


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = LocalCoop(tmp_path)
    yield local_coop
    local_coop.close()


@pytest.fixture
async def solo_node(coop: LocalCoop) -> AsyncIterator[RunningNode]:
    (shop,) = coop.create("Anna's Tools")
    async with running_node(shop) as node:
        yield node


async def test_exempt_shop_shows_no_rate(coop: LocalCoop) -> None:
    (anna,) = coop.create("Anna")
    anna.publish_records([listing_record("c", "Candle", price_minor=1_190, currency="EUR", tax_bp=1_900)])
    anna.run_operation(rpc(SetInvoiceSettings), exemption_reason="Small business")
    async with running_node(anna) as node:
        text = parse_page(await node.get(f"/listing/{anna.context.member_id.hex()}/c")).text
    assert ("no tax is charged" in text, "19 %" in text) == (True, False)


@pytest.mark.parametrize("is_exempt", [True, False])
async def test_other_site_shows_a_rate_only_once_an_exemption_has_ended(coop: LocalCoop, is_exempt: bool) -> None:
    anna, bert = coop.create("Anna", "Bert")
    anna.publish_records([listing_record("c", "Candle", price_minor=1_190, currency="EUR", tax_bp=1_900)])
    for reason in ["Small business"] if is_exempt else ["Small business", ""]:
        anna.run_operation(rpc(SetInvoiceSettings), exemption_reason=reason)
        coop.sync()
    async with running_node(bert) as node:
        text = parse_page(await node.get(f"/listing/{anna.context.member_id.hex()}/c")).text
    assert ("no tax is charged" in text, "incl. 19" in text) == (is_exempt, not is_exempt)


async def test_search_and_listing_pages(coop: LocalCoop) -> None:
    anna, bert = coop.create("Anna", "Bert & Söhne", coop="North")
    now = coop.clock.now_ms()
    bert.publish_records(
        [
            listing_record("h", "Hammer", price_minor=123_456, currency="EUR", text="Heavy.\nVery.", tax_bp=1900),
            stock_record("h", updated_at_ms=now, quantity_milli=12_000),
            listing_record("g", "Gone hammer"),
            stock_record("g", updated_at_ms=now, quantity_milli=0),
            listing_record("m", "Maybe hammer"),
        ]
    )
    coop.sync()
    coop.clock.ahead_ms += 250_000
    async with running_node(anna) as node:
        page = parse_page(await node.get("/?q=hammer"))
        assert "3 results for “hammer”" in page.text
        assert "sold out" in page.text
        assert "Updated" not in page.text, "cards mention their age only if it is worth a warning"
        assert "€1,234.56" in page.text
        assert "Price on request" in page.text
        assert "Bert & Söhne" in page.text
        assert "This site lists" not in page.text, "a complete catalog needs no explanation"
        assert page.attribute_values("input", "value") == ["hammer", "%2F%3Fq%3Dhammer"]
        front = parse_page(await node.get("/"))
        assert "Shop from 2 independent businesses" in front.text
        assert {f"/members/{seller.context.member_id.hex()}" for seller in (anna, bert)} <= set(
            front.attribute_values("a", "href")
        )
        (link,) = [
            href for href in page.attribute_values("a", "href") if href.startswith("/listing/") and href.endswith("/h")
        ]
        detail = parse_page(await node.get(link))
        assert "Heavy. Very." in detail.text
        assert "incl. 19 % tax" in detail.text, "prices include tax unless the listing says otherwise"
        assert "12 in stock Updated 4 min ago" in detail.text
        assert "freshness" in detail.attribute_values("span", "class")
        assert "Stock unknown Updated 4 min ago" in parse_page(await node.get(link[:-1] + "m")).text
        assert not [href for href in detail.attribute_values("a", "href") if href.startswith("/api/")]


async def test_member_content_is_escaped(coop: LocalCoop) -> None:
    (shop,) = coop.create(HOSTILE_TEXT, coop=HOSTILE_TEXT)
    shop.publish_records(
        [
            listing_record(
                "<s>&'\"/",
                HOSTILE_TEXT,
                text=HOSTILE_TEXT,
                brand=HOSTILE_TEXT,
                category=[HOSTILE_TEXT],
                tags=[HOSTILE_TEXT],
                attributes={HOSTILE_TEXT: HOSTILE_TEXT},
                language='"><b>',
                url='https://example.org/"><script>',
                image_urls=["https://elsewhere.example/spy.png"],
                price_minor=1,
                currency="EUR",
            )
        ]
    )
    shop.run_operation(
        rpc(SetProfile),
        profile={"name": HOSTILE_TEXT, "text": HOSTILE_TEXT, "address": HOSTILE_TEXT, "url": 'http://x/"onclick="y'},
    )
    # The score method allows ">" in an option.
    poll = shop.run_operation(
        rpc(CreateProposal),
        title=HOSTILE_TEXT,
        text=HOSTILE_TEXT,
        window_ms=60_000,
        method="score",
        options=[HOSTILE_TEXT, "b"],
    )
    coop.advance_time(1)
    shop.run_operation(rpc(CommentOnProposal), proposal=poll["id"], text=HOSTILE_TEXT)
    shop.run_operation(rpc(CastBallot), proposal=poll["id"], choice=[5, 0], reason=HOSTILE_TEXT)
    rule = {"kind": "set_parameter", "name": "criterion_x", "value": filters.sanitize_text(HOSTILE_TEXT)}
    shop.run_operation(rpc(CreateProposal), title="A criterion", effect=rule)
    coop.advance_time(2)
    async with running_node(shop) as node:
        me = node.node.context.member_id.hex()
        sanitized = filters.sanitize_text(HOSTILE_TEXT)
        assert "\u202e" not in sanitized
        votes = ("/votes", f"/votes/{poll['id']}", "/about", "/policy")
        for path in ("/?q=script", f"/listing/{me}/%3Cs%3E%26%27%22%2F", "/members", f"/members/{me}", *votes):
            response = await node.get(path)
            page = parse_page(response)
            assert sanitized in page.texts, path
            assert not [src for src in page.attribute_values("img", "src") if "elsewhere.example" in src]
            assert not re.search("[\u202a-\u202e\u2066-\u2069]", response.text)
        # Member content is bidi-isolated, so it cannot change the direction of the surrounding text.
        search = await node.get("/?q=script")
        assert re.search(r"<bdi[^>]*>&lt;script&gt;", search.text)


async def test_search_query_is_escaped(solo_node: RunningNode) -> None:
    page = parse_page(await solo_node.get("/?q=%22%3E%3Cscript%3E%E2%80%AE%00"))
    assert page.attribute_values("input", "value") == ['"><script>']
    assert "No results for" in page.text


async def test_search_pagination(solo_node: RunningNode) -> None:
    await solo_node.publish(*(listing_record(f"s{number}", f"Nail {number} mm") for number in range(45)))
    seen: list[str] = []
    path = "/?q=nail+mm"
    for _ in range(3):
        page = parse_page(await solo_node.get(path))
        assert "45 results for “nail mm”" in page.text
        seen += [href for href in page.attribute_values("a", "href") if href.startswith("/listing/")]
        following = [
            attributes["href"]
            for tag, attributes in page.tags
            if tag == "a" and attributes.get("rel") == "next nofollow"
        ]
        path = following[0] or "" if following else ""
    assert path == ""
    assert len(seen) == len(set(seen)) == 45


async def test_no_internal_link_is_broken(solo_node: RunningNode) -> None:
    await solo_node.publish(
        *(listing_record(sku, f"Article {sku}") for sku in ("a/b", "..", ".", "%2F", "ü ?#&=+", "'\"<>"))
    )
    fee = {"kind": "set_by_median", "name": "fee_bp"}
    await solo_node.perform(rpc(CreateProposal), title="Fee", window_ms=60_000, method="number", effect=fee)
    todo = ["/"]
    done = set()
    while todo:
        path = todo.pop()
        done.add(path)
        response = await solo_node.get(path)
        assert response.status == (303 if path.startswith("/language/") or path == "/withdraw" else 200), path
        # The verifier page has an inline script and its own tests.
        if response.headers.get("Content-Type", "").startswith("text/html") and not path.startswith("/verify"):
            page = parse_page(response)
            links = (
                page.attribute_values("a", "href")
                + page.attribute_values("link", "href")
                + page.attribute_values("img", "src")
            )
            todo += [href for href in set(links) - done - set(todo) if href.startswith("/")]
    assert sum(path.startswith("/listing/") for path in done) == 6
    expected_paths = {"/", "/members", "/votes", "/about", "/policy", "/policy/fee_bp", "/minutes", "/minutes/0"}
    assert {urlsplit(path).path for path in done} >= {
        *expected_paths,
        "/login",
        "/static/style.css",
        "/account",
        "/api/v1/votes.ics",
    }


async def test_member_pages_show_counts_and_ages(coop: LocalCoop) -> None:
    anna, bert = coop.create("Anna", "Bert")
    bert.publish_records([listing_record(f"s{number}", "Saw") for number in range(1200)])
    coop.sync()
    coop.clock.ahead_ms += 3 * 24 * 3600 * 1000
    async with running_node(anna) as node:
        page = parse_page(await node.get("/members"))
        assert "2 sellers" in page.text
        assert "Bert 1,200 offers" in page.text
        detail = parse_page(await node.get(f"/members/{bert.context.member_id.hex()}"))
        assert bert.context.member_id.hex() not in detail.text
        assert "Verified Bert has been a member of the co-op since" in detail.text
        assert "Updated 3 days ago" in detail.text


async def test_pages_without_a_coop_show_setup_instructions(coop: LocalCoop) -> None:
    async with running_node(coop.add_node("Solo & Co")) as node:
        for path in ("/", "/?q=x", "/members", "/votes", "/about", "/policy", "/minutes"):
            page = parse_page(await node.get(path))
            assert "is not part of a co-op yet" in page.text
            assert "log in to create or join a co-op" in page.text
            assert "Solo & Co" in page.text


@pytest.mark.parametrize(
    ("path", "status", "expected"),
    [
        ("/nowhere", 404, "Page not found Check the address"),
        ("/static/../app.py", 404, "Page not found Check the address"),
        ("/listing/zz/x", 404, "40 hex digits"),
        ("/members/" + "00" * 20, 404, "Member not found"),
        ("/members?offset=-1", 400, "an integer from 0 to 1000000"),
        ("/?q=" + "a" * 501, 400, "(maximum 500)"),
        ("/?q=%ff", 400, "not percent-encoded UTF-8"),
    ],
)
async def test_errors_are_rendered_as_pages(solo_node: RunningNode, path: str, status: int, expected: str) -> None:
    assert expected in parse_page(await solo_node.get(path), status).text


async def test_static_files(solo_node: RunningNode) -> None:
    style = await solo_node.get("/static/style.css")
    icon = await solo_node.get("/static/icon.svg")
    assert (style.status, style.headers["Content-Type"]) == (200, "text/css; charset=utf-8")
    assert (icon.status, icon.headers["Content-Type"]) == (200, "image/svg+xml; charset=utf-8")
    assert "url(" not in style.text
    assert "@import" not in style.text
    assert (await solo_node.request("HEAD", "/")).status == 200


@pytest.mark.parametrize(
    ("age_s", "expected"),
    [
        (0, "just now"),
        (59, "just now"),
        (60, "1 min ago"),
        (3599, "59 min ago"),
        (3600, "1 h ago"),
        (2 * 86_400 - 1, "47 h ago"),
        (2 * 86_400, "2 days ago"),
        (86_400 * 20_000, "20,000 days ago"),
    ],
)
def test_relative_time_formatting(age_s: int, expected: str) -> None:
    assert filters.format_age(age_s) == expected


def test_quantity_money_and_date_formatting() -> None:
    assert filters.format_stock({"available": True, "quantity": "2.5"}, "KGM") == "2.5 kg in stock"
    assert filters.format_stock({"available": True, "quantity": None}) == "in stock"
    assert filters.format_stock({"available": False, "quantity": "0"}) == "sold out"
    assert (filters.format_quantity(2_500, "LTR"), filters.format_quantity(6_000)) == ("2.5 l", "6")
    assert (filters.format_percent(1900), filters.format_percent(550), filters.format_percent(0)) == (
        "19 %",
        "5.5 %",
        "0 %",
    )
    assert (filters.format_distance(800), filters.format_distance(3_400), filters.format_distance(120_000)) == (
        "800\u00a0m",
        "3.4\u00a0km",
        "120\u00a0km",
    )
    assert filters.format_datetime(0) == '<time datetime="1970-01-01T00:00Z">1 Jan 1970, 00:00 UTC</time>'
    assert filters.format_datetime(2**63) == "in the distant future"


def test_untrusted_text_is_sanitized() -> None:
    assert filters.sanitize_text("a\x00b\x1b[0m\x85c\u2028d\r\ne\ud800") == "ab[0m\nc\nd\ne"
    assert filters.sanitize_text("👩\u200d👩 می\u200cخواهم\u200f") == "👩\u200d👩 می\u200cخواهم\u200f"
    assert filters.get_hostname("https://shop.example:8443/a") == "shop.example"
    assert filters.get_hostname("https://") == "https://"
    assert filters.get_hostname("http://[") == "http://["


def test_share_bars_are_adjacent() -> None:
    assert filters.layout_stacked_bar([1, 2, 0], 4) == [(0, 250), (250, 500), (750, 0)]
    assert filters.layout_stacked_bar([0], 0) == [(0, 0)]


async def test_304_response_keeps_security_headers(solo_node: RunningNode) -> None:
    for path in ("/verify", "/members"):
        first = await solo_node.get(path)
        again = await solo_node.get(path, headers={"If-None-Match": first.headers["ETag"]})
        assert again.status == 304
        for name in ("Content-Security-Policy", "Referrer-Policy"):
            assert again.headers[name] == first.headers[name]
