"""The listing verification page in a real browser, with valid and invalid proofs."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from playwright.async_api import Browser, Page, Route, expect

from coopnode.modules.verifier import page as verifier
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import PROFILE, PROFILE_KEY, TESTIMONIAL
from coopnode.protocol.goal_rooms import testimonial as room_testimonial
from coopnode.protocol.messaging.messages import make_party_id
from tests.browser.conftest import INSECURE_HOST
from tests.protocol.offer_cases import OfferCase, offer_cases
from tests.support.web_harness import LocalCoop, Record, RunningNode, listing_record, running_node, stock_record

ROOT = Path(__file__).resolve().parents[2]
BREAD = "rye/1 kg"
CASES = {case.name: case for case in offer_cases()}


def bread_listing(price_minor: int) -> Record:
    return listing_record(BREAD, "Rye bread", price_minor=price_minor, currency="EUR")


@pytest.fixture
def coop(tmp_path: Path) -> Any:
    local_coop = LocalCoop(tmp_path)
    anna, *_ = local_coop.create("anna", "bert", "carl", coop="Northside")
    profile = PROFILE, PROFILE_KEY, records.encode_record(PROFILE, PROFILE_KEY, {"name": "Anna's Bakery"})
    anna.publish_records(
        [
            bread_listing(420),
            stock_record(BREAD, updated_at_ms=time.time_ns() // 1_000_000, quantity_milli=12_000),
            profile,
        ]
    )
    local_coop.sync()
    yield local_coop
    local_coop.close()


@pytest.fixture
async def shop(coop: LocalCoop) -> AsyncIterator[RunningNode]:
    async with running_node(coop.shops[0]) as node:
        yield node


def seller_id(coop: LocalCoop) -> str:
    return coop.shops[0].context.member_id.hex()


def coop_id(coop: LocalCoop) -> str:
    return coop.shops[0].context.require_coop().coop_id.hex()


async def visible_text(page: Page, selector: str) -> str:
    """Return an element's text without bidi isolation characters or blank lines."""
    text = (await page.inner_text(selector)).translate({0x2068: None, 0x2069: None})
    return "\n".join(filter(None, text.splitlines()))


async def expect_verdict(page: Page, headline: str, *sentences: str) -> None:
    """Wait for a verdict. The page's CSP blocks injected scripts, so only its text can be awaited."""
    await expect(page.locator("#verdict")).to_have_text(headline)
    for sentence in sentences:
        await expect(page.locator("#checks")).to_contain_text(sentence)


async def expect_error(page: Page, sentence: str) -> None:
    await expect(page.locator("#error")).to_contain_text(sentence)


async def upload_proof(page: Page, data: bytes) -> None:
    upload = {"name": "offer.coopnode", "mimeType": "application/octet-stream", "buffer": data}
    await page.set_input_files("#file", upload)  # type: ignore[arg-type]


async def test_buyer_verifies_listing_from_its_page(page: Page, coop: LocalCoop, shop: RunningNode) -> None:
    requested_urls: list[str] = []
    page.on("request", lambda request: requested_urls.append(request.url))
    await page.goto(f"{shop.url}/listing/{seller_id(coop)}/rye%2F1%20kg")
    await page.get_by_text("Verified", exact=True).click()
    await page.get_by_role("link", name="Verify this listing").click()
    await expect_verdict(page, "One more step: confirm the co-op ID")
    assert coop_id(coop) == (await visible_text(page, ".number")).replace(" ", "")

    await page.get_by_role("button", name="The IDs match").click()
    await expect_verdict(page, "Listing verified")
    seller = f"Anna's Bakery, member {seller_id(coop)[:12]}"
    assert await visible_text(page, "#offer") == f"Rye bread\n4.20 EUR\n{seller} · 12 in stock, updated just now"
    checks = await visible_text(page, "#checks")
    assert "Anna's Bakery signed this price: 4.20 EUR." in checks
    assert "is a member of the co-op in good standing, as of " in checks
    assert "a newer update" in await visible_text(page, "#caveats")

    await page.reload()  # the co-op ID is remembered
    await expect_verdict(page, "Listing verified")
    assert {url.split("/", 3)[2] for url in requested_urls if not url.startswith("data:")} == {shop.url.split("//")[1]}


async def test_buyer_verifies_testimonial(page: Page, coop: LocalCoop, shop: RunningNode) -> None:
    context = coop.shops[1].context
    fields = {"epoch": 0, "goal": "Bread at six", "result": "partly", "text": "Nearly every day"}
    parties = {"buyer": make_party_id(context.member_id), "subject": coop.shops[0].context.member_id}
    extra = {"metrics": [], "at_ms": time.time_ns() // 1_000_000}
    raw_coop_id = context.require_coop().coop_id
    testimonial = room_testimonial.sign_testimonial(
        {**fields, **parties, **extra}, coop_id=raw_coop_id, seed=context.keys.signing_seed
    )
    await shop.publish(
        (
            TESTIMONIAL,
            testimonial.key,
            records.encode_record(TESTIMONIAL, testimonial.key, {"signed": testimonial.signed.to_bytes()}),
        )
    )
    await page.goto(f"{shop.url}/members/{seller_id(coop)}")
    await page.get_by_role("link", name="Verify this testimonial").click()
    await expect_verdict(page, "One more step: confirm the co-op ID")
    await page.get_by_role("button", name="The IDs match").click()
    await expect_verdict(page, "Testimonial verified", f"Member {context.member_id.hex()[:12]} signed this on")
    about = f"About member {seller_id(coop)[:12]} · Nearly every day"
    assert await visible_text(page, "#offer") == f"Bread at six\nPartly reached\n{about}"


INVALID_CASES = {
    "another price": "The price, description or stock differs from what the seller signed.",
    "another key": "The signature does not belong to the seller.",
    "expel": "was expelled from the co-op",
    "another co-op": "The proof does not match the co-op ID you entered.",
    "cut off": "The proof is incomplete. Download it again.",
    "a stranger": "The seller is not a member of this co-op.",
    "no such article": "does not currently sell this product.",
}


async def test_invalid_proofs_are_explained(page: Page, tmp_path: Path) -> None:
    """Both the verifier page and the proofs are loaded from local files."""
    (tmp_path / "check.html").write_text(verifier.build_page()[0], "utf-8")
    await page.goto((tmp_path / "check.html").as_uri())
    for name, sentence in INVALID_CASES.items():
        case: OfferCase = CASES[name]
        await page.get_by_label("Co-op ID").fill(case.coop_id.hex())
        await upload_proof(page, case.data)
        await expect_verdict(page, "Listing could not be verified", sentence, f"({case.expect})" if case.expect else "")
    await page.get_by_label("Co-op ID").fill(CASES["an offer"].coop_id.hex())
    await upload_proof(page, CASES["an offer"].data)
    await expect_verdict(page, "Listing verified, but may be outdated")


async def test_proof_older_than_one_seen_before_is_rejected(page: Page, coop: LocalCoop, shop: RunningNode) -> None:
    address = f"{shop.url}/listing/{seller_id(coop)}/rye%2F1%20kg"
    await page.goto(f"{shop.url}/verify")
    await page.get_by_label("Co-op ID").fill(coop_id(coop))
    await page.get_by_label("Listing URL").fill(address)
    await page.get_by_role("button", name="Verify").click()
    await expect_verdict(page, "Listing verified")
    async with page.expect_download() as download:
        await page.get_by_role("link", name="save this proof").click()
    old = await (await download.value).path()

    await shop.publish(bread_listing(490))
    await page.get_by_role("button", name="Verify").click()
    await expect(page.locator("#price")).to_have_text("4.90 EUR")
    await page.set_input_files("#file", old)
    await expect_verdict(page, "Listing could not be verified", "you have already seen a newer update")


async def test_proof_can_be_fetched_from_another_member(page: Page, coop: LocalCoop, shop: RunningNode) -> None:
    async with running_node(coop.shops[1]) as other:
        await page.goto(f"{other.url}/verify#/listing/{seller_id(coop)}/rye%2F1%20kg")
        await expect_verdict(page, "One more step: confirm the co-op ID")
        await page.get_by_label("Check with another shop").fill(shop.url)
        async with page.expect_request(f"{shop.url}/api/v1/proof/listing/**"):
            await page.get_by_role("button", name="Verify").click()
        await expect_verdict(page, "One more step: confirm the co-op ID")


async def test_input_and_network_errors_are_explained(page: Page, coop: LocalCoop, shop: RunningNode) -> None:
    await page.goto(f"{shop.url}/verify")
    for address, sentence in {
        "": "Enter a listing URL",
        f"{shop.url}/members": "This is not a listing URL",
        f"http://127.0.0.1:9/listing/{seller_id(coop)}/x": "127.0.0.1:9 cannot be reached",
        f"{shop.url}/listing/{'0' * 40}/x": "does not have this listing",
    }.items():
        await page.get_by_label("Listing URL").fill(address)
        await page.get_by_role("button", name="Verify").click()
        await expect_error(page, sentence)
    await page.get_by_label("Co-op ID").fill("12 34")
    await page.get_by_role("button", name="Verify").click()
    await expect_error(page, "has 64 characters")


@pytest.mark.parametrize("host", ["localhost", INSECURE_HOST])
async def test_browser_verifier_passes_test_vectors(browser: Browser, host: str) -> None:
    """Uses WebCrypto signatures in a secure context, and the fallback over plain HTTP."""

    async def serve(route: Route) -> None:
        path = ROOT / route.request.url.split("/", 3)[3]
        kind = "text/javascript" if path.suffix == ".mjs" else "text/html"
        await route.fulfill(body=path.read_text("utf-8") if path.is_file() else "<p>", content_type=kind)

    page = await browser.new_page()
    await page.route("**/*", serve)
    await page.goto(f"http://{host}/")
    for name in ("keys", "identity", "state_proofs", "proofs"):
        script = "async text => (await import('/tests/conformance/verifier/vector_runner.mjs')).runVectorFile(text)"
        result = await page.evaluate(script, (ROOT / f"protocol/vectors/{name}.json").read_text("utf-8"))
        assert (result["failed"], result["native"]) == ([], host == "localhost")
