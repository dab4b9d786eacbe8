"""Two co-ops with running nodes. The partner's voted site is a proxy that a test can make dishonest."""

from __future__ import annotations

import asyncio
import io
import re
from collections.abc import AsyncIterator
from contextlib import closing
from dataclasses import replace
from html import unescape
from pathlib import Path
from urllib.parse import parse_qsl

import pytest
from aiohttp import test_utils, web
from PIL import Image

from coopnode.common.errors import InvalidInputError
from coopnode.modules.partners import client, parameters, service
from coopnode.modules.partners.pages import ORIGINALS_PER_MINUTE
from coopnode.modules.partners.rpc_schemas import (
    AddPartner,
    CheckPartners,
    DisablePartner,
    EnablePartner,
    RemovePartner,
)
from coopnode.node.p2p.peer_client import fetch_untrusted
from coopnode.node.runtime.rpc_schemas import DisableFeature
from coopnode.node.storage.image_store import ImageStore
from coopnode.protocol.governance.state import PolicyEntry
from coopnode.shop.moderation.rpc_schemas import HideTarget, ListReports, UnhideTarget
from tests.modules.partners.partnership import Partnership, download, get_id
from tests.support.admin_session import log_in_admin
from tests.support.shop_setup import priced, set_config
from tests.support.web_harness import LocalCoop, OffsetClock, running_node, wait_until

FAILED = "cannot be searched"


@pytest.fixture
async def pair(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Partnership]:
    """North has voted for the proxy and for South's own node, which its operator has disabled."""
    monkeypatch.setattr(service, "DEADLINE_S", 60)
    clock = OffsetClock()
    with closing(LocalCoop(tmp_path / "n", clock)) as ours, closing(LocalCoop(tmp_path / "s", clock)) as theirs:
        (mill,) = ours.create("Mill")
        (bees,) = theirs.create("Bees", coop="South")
        async with running_node(mill) as north, running_node(bees) as south:
            Image.new("RGB", (60, 60), "gold").save(photo := io.BytesIO(), "PNG")
            digest = ImageStore(bees.context.data_dir.images).add_own_image(photo.getvalue())
            await south.publish(priced("H/1", "Heather honey", 650, images=[digest]), priced("wax", "Beeswax", 100))
            await north.publish(priced("H/1", "Rye flour", 250))
            pair = Partnership(north, south, clock)
            async with test_utils.RawTestServer(pair.relay) as proxy:
                pair.proxy_url = f"http://127.0.0.1:{proxy.port}"
                await pair.vote(south, AddPartner(get_id(north), (north.url,), "2m"))
                await pair.vote(north, AddPartner(get_id(south), (pair.proxy_url, south.url), "2m"))
                await north.node.execute(DisablePartner(south.url))
                assert await pair.get_status() == "active"
                yield pair


async def test_only_a_click_sends_the_query_and_nothing_else(pair: Partnership) -> None:
    assert "Search partner co-ops" in (await pair.north.get("/?q=honey")).text
    assert pair.count_searches() == 0
    assert "Heather honey" in await pair.search(**{"Cookie": "a=secret", "X-Forwarded-For": "203.0.113.9"})
    assert not re.search(
        r"secret|203\.0|52\.5", str([(request.raw_path, request.headers) for request in pair.requests])
    )
    assert "Heather honey" in (await pair.north.get("/partners?q=honey!")).text
    assert pair.count_searches() == 1
    assert (await pair.north.json("/api/v1/products?q=honey"))["total"] == 0


@pytest.mark.parametrize("lie", ["price", "seller", "listing", "nesting", "size", "redirect"])
async def test_lies_fail_and_the_next_site_answers(pair: Partnership, lie: str) -> None:
    mill, bees = (shop.node.context.member_id.hex() for shop in (pair.north, pair.south))

    async def attack(path: str, body: bytes) -> bytes:
        if lie == "redirect":
            raise web.HTTPFound(pair.south.url + path)
        if lie == "seller":  # a valid proof, but from another co-op
            return await download(pair.north, path) if mill in path else body.replace(bees.encode(), mill.encode())
        return {
            "price": body.replace(b"\xcd\x02\x8a", b"\xcd\x01\x8a"),  # 650 in MessagePack
            "listing": await download(pair.south, path.partition("sku=")[0] + "sku=wax") if "sku=" in path else body,
            "nesting": b'{"a":' + b"[" * 100_000,
            "size": body + b" " * 600_000 * ("products" in path),
        }[lie]

    pair.attack = attack
    assert FAILED in await pair.search()
    await pair.north.node.execute(EnablePartner(pair.south.url))
    for _ in range(2):
        assert f'href="{pair.south.url}/listing/{bees}/H%2F1"' in await pair.search()


async def test_unproved_fields_and_images_are_not_shown(pair: Partnership) -> None:
    async def attack(path: str, body: bytes) -> bytes:
        return body + b"\0" if "original" in path else body.replace(b'"Heather', b'"Fake').replace(b":650", b":1")

    pair.attack = attack
    page = await pair.search()
    assert ("6.50" in page, "Fake" in page) == (True, False)
    (image,) = re.findall(r'src="(/partners/image[^"]+)', page)
    assert (await pair.north.get(image)).status == 404
    pair.attack = None
    assert (await pair.north.get(image)).headers["Content-Type"] == "image/webp"


async def test_replays_end_once_an_honest_site_has_shown_a_later_block(pair: Partnership) -> None:
    recorded: dict[str, bytes] = {}

    async def replay(path: str, body: bytes) -> bytes:
        return recorded.setdefault(path, body)

    async def ask_honest_site() -> None:
        for request in (EnablePartner(pair.south.url), CheckPartners(), DisablePartner(pair.south.url)):
            await pair.north.node.execute(request)

    pair.attack = replay
    assert ("6.50" in await pair.search(), await pair.get_status()) == (True, "active")
    await pair.vote(
        pair.south, AddPartner("ab" * 32, ("https://west.example",), "2m")
    )  # any block, such as an expulsion
    await ask_honest_site()
    assert FAILED in await pair.search()
    await pair.vote(pair.south, RemovePartner(get_id(pair.north), "2m"))
    await ask_honest_site()
    assert await pair.get_status() == "waiting"


@pytest.mark.parametrize("is_ours", [True, False])
async def test_either_side_ends_it(pair: Partnership, is_ours: bool) -> None:
    voter, other = (pair.north, pair.south) if is_ours else (pair.south, pair.north)
    assert "Heather" in await pair.search()
    await pair.vote(voter, RemovePartner(get_id(other), "2m"))
    assert "Heather" not in await pair.search()
    assert "Search partner co-ops" not in (await pair.north.get("/?q=honey")).text


async def test_sites_take_turns_are_named_and_can_be_disabled(
    pair: Partnership, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def list_sites() -> set[str]:
        pages = re.sub("<[^>]*>", "", await pair.search() + await pair.search())
        return {f"http://{domain}" for domain in re.findall(r"sorted by \W*([\d.:]+)", pages)}

    monkeypatch.setattr(service, "NEXT_URL_DELAY_S", 60)
    admin = await log_in_admin(pair.north)
    for action, target, expected in (
        ("enable", pair.south.url, {pair.south.url, pair.proxy_url}),
        ("disable", pair.proxy_url, {pair.south.url}),
        ("disable", "south", set()),
        ("enable", get_id(pair.south), {pair.south.url}),
    ):
        assert (await admin.post_form(f"/admin/partners/{action}", partner=target)).status == 303
        assert (await list_sites(), (await admin.get("/admin/partners")).status) == (expected, 200)
    await pair.north.node.execute(DisableFeature("partners"))
    assert (await pair.get_status(), await list_sites()) == ("disabled", set())


async def test_illegal_listing_is_reported_and_hidden(pair: Partnership) -> None:
    north = pair.north
    admin = await log_in_admin(pair.north)
    target = dict(parse_qsl(re.findall(r'href="/report\?([^"]+)', await pair.search())[0]))
    form = {"category": "other", "explanation": "Not honey", "good_faith": "1"}
    receipt = await north.request("POST", "/report", data=target | form)
    assert (await north.node.execute(ListReports())).reports[0].member_name == "South: Bees"
    (link,) = re.findall(r'href="(/listing/[^"]+)', (await admin.get("/admin/moderation")).text)
    assert "Heather honey" in (await north.get((await north.get(link)).headers["Location"])).text
    assert (await admin.post_form("/admin/moderation/hide", reason="Adulterated", **target)).status == 303
    assert "no longer show" in (await north.get(receipt.headers["Location"])).text
    assert (await north.node.execute(ListReports())).reports == []
    assert "Adulterated" in (await admin.get("/admin/moderation/log")).text
    await pair.south.publish(priced("copy", "Heather honey", 600))
    assert "Heather" not in await pair.search() + (await north.get("/partners?q=honey!")).text
    assert "Rye flour" in (await north.get("/?q=flour")).text
    await north.node.execute(UnhideTarget(**target))
    assert "Heather" in await pair.search()


async def test_operator_hides_a_listing_without_a_report(pair: Partnership) -> None:
    admin = await log_in_admin(pair.north)
    assert "/admin/moderation" not in await pair.search()
    (query,) = re.findall(r'/admin/moderation/new\?([^"]+)', unescape((await admin.get("/partners?q=honey")).text))
    form = (await admin.get(f"/admin/moderation/new?{query}")).text
    assert ("South: Bees" in form, 'value="Heather honey"' in form, "Propose hold" in form) == (True, True, False)
    assert (await admin.post_form("/admin/moderation/hide", reason="Syrup", **dict(parse_qsl(query)))).status == 303
    assert "South: Bees" in (await admin.get("/admin/moderation/log")).text
    await pair.south.publish(priced("copy", "Heather honey", 600))
    assert "Heather" not in await pair.search()
    assert "Beeswax" in (await pair.north.get("/partners?q=beeswax")).text
    await pair.north.node.execute(HideTarget("south: bees", "Paraffin", "wax"))
    assert "Beeswax" not in (await pair.north.get("/partners?q=beeswax")).text


async def test_large_answers_use_up_the_budget(pair: Partnership) -> None:
    async def pad(path: str, body: bytes) -> bytes:
        return body + b" " * 500_000 * ("products" in path)

    pair.attack = pad
    pages = [await pair.search() for _ in range(70)]
    assert ("Heather" in pages[0], FAILED in "".join(pages), await pair.get_status()) == (True, True, "active")


async def test_failing_image_holds_up_neither_our_copy_nor_other_visitors(pair: Partnership) -> None:
    (image,) = re.findall(r'src="(/partners/image[^"]+)', await pair.search())
    release = asyncio.Event()
    Image.new("RGB", (60, 60), "gold").save(photo := io.BytesIO(), "PNG")
    digest = ImageStore(pair.north.node.context.data_dir.images).add_own_image(photo.getvalue())
    await pair.north.publish(priced("jam", "Jam", 300, images=[digest]))
    own_image = f"/image/{pair.north.node.context.member_id.hex()}/jam?size=medium"

    async def stall(path: str, body: bytes) -> bytes:
        await release.wait()
        return b"" if "original" in path else body

    def count_downloads() -> int:
        return sum("original" in request.path for request in pair.requests)

    stalled = asyncio.create_task(pair.north.get(image))
    pair.attack = stall
    await wait_until(lambda: count_downloads() == 1)
    status = (await pair.north.get(own_image)).status
    release.set()
    assert (status, (await stalled).status) == (200, 404)
    for _ in range(2 * ORIGINALS_PER_MINUTE):
        await pair.north.get(image, headers={"X-Forwarded-For": "203.0.113.9"})
    assert count_downloads() < 2 * ORIGINALS_PER_MINUTE


async def test_silent_partner_delays_no_local_page(pair: Partnership, monkeypatch: pytest.MonkeyPatch) -> None:
    release = asyncio.Event()
    visitor = {"X-Forwarded-For": "203.0.113.9"}

    async def stall(_path: str, body: bytes) -> bytes:
        await release.wait()
        return body

    pair.attack = stall
    searches = [asyncio.create_task(pair.search(**visitor)) for _ in range(10)]
    await wait_until(lambda: pair.count_searches() == 10)
    assert "Rye flour" in (await pair.north.get("/?q=flour", headers=visitor)).text
    with monkeypatch.context() as patch:
        patch.setattr(service, "DEADLINE_S", 0.1)
        assert FAILED in await pair.search()
    await pair.north.node.execute(EnablePartner(pair.south.url))
    assert all(["Heather" in await pair.search() for _ in range(2)])
    assert not any(task.done() for task in searches)
    release.set()
    await asyncio.gather(*searches)


async def test_floods_are_limited_for_each_visitor_and_partner(
    pair: Partnership, monkeypatch: pytest.MonkeyPatch
) -> None:
    await asyncio.gather(*(pair.search(**{"X-Forwarded-For": "203.0.113.9"}) for _ in range(40)))
    assert 20 <= pair.count_searches() < 30
    assert "Heather" in await pair.search()
    monkeypatch.setattr(client, "REQUESTS_PER_MINUTE", 1)
    limited = client.PartnerClient(bytes.fromhex(get_id(pair.south)), pair.north.node.context.env, allows_loopback=True)
    assert await limited.search(pair.proxy_url, "honey", 8)
    with pytest.raises(ConnectionError, match="too many"):
        await limited.search(pair.proxy_url, "honey", 8)
    assert (await limited.fetch_state(pair.proxy_url, bytes.fromhex(get_id(pair.north)))).voted_for


async def test_public_node_calls_no_private_address(pair: Partnership) -> None:
    (partner,) = (await pair.north.node.execute(CheckPartners())).partners
    set_config(pair.north, public_url="https://north.example")
    assert await service.PartnerService(pair.north.node).find_offers(partner, service.TextQuery("honey", 8)) is None
    with pytest.raises(ConnectionError):
        await fetch_untrusted(pair.proxy_url.replace("127.0.0.1", "localhost") + "/api/v1/products", 10**6)
    assert pair.count_searches() == 0


async def test_which_agreements_apply(pair: Partnership) -> None:
    other = "ab" * 32
    url = "https://west.example"
    bad_urls = ("http://west.example", "https://10.0.0.1", "https://a@b.example", "javascript:1", f"{url} " * 5, "")
    for coop, text in (("ab", url), (get_id(pair.north), url), *((other, text) for text in bad_urls)):
        with pytest.raises(InvalidInputError):
            await pair.north.node.execute(AddPartner(coop, (text,)))
    # Slot 0 is what a successor inherits. A proposal from another program can set any value.
    entries = {f"partner_{str(n) * 32}": PolicyEntry(f"{str(n) * 64} {url}", 9 - n, 0) for n in range(10)}
    entries |= {"partner_a": PolicyEntry(7, 1, 0), "partner_b": PolicyEntry(f"{other} {url}", 1, 0)}
    state = replace(pair.north.node.context.require_state(), policy_entries=entries)
    assert "".join(agreement.coop_id.hex()[0] for agreement in parameters.list_agreements(state)) == "87654321"
    with pytest.raises(InvalidInputError, match="8 partners"):
        parameters.check_value(state, f"partner_{other[:32]}", f"{other} {url}")


async def test_shopping_list_says_what_a_partner_has(pair: Partnership) -> None:
    assert await pair.get_status() == "active"
    form = {"text": "rye flour\n2 honey"}
    path = "/api/v1/shopping-lists/match"
    assert 'name="partners"' in (await pair.north.get("/list")).text
    await pair.north.request("POST", "/list", data=form)
    await pair.north.request("POST", path, json=form | {"ask_partners": False})
    assert pair.count_searches() == 0
    partner = (await pair.north.request("POST", path, json=form)).json()["lines"][1]["partner"]
    assert (partner["coop_name"], pair.count_searches()) == ("South", 1)
    assert "Heather honey" in (await pair.north.get(partner["path"])).text
    assert (
        f'href="{partner["path"]}"' in (await pair.north.request("POST", "/list", data=form | {"partners": "1"})).text
    )
    call = {"name": "plan_shopping_list", "arguments": form}
    answer = await pair.north.request(
        "POST", "/mcp", json={"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": call}
    )
    honey = answer.json()["result"]["structuredContent"]["lines"][1]
    assert (honey["status"], honey["partner"]["coop_name"]) == ("unavailable", "South")
