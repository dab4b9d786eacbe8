"""Joint campaigns: cara starts one, anna and bert sell flour and salt, and guests buy on bert's site."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from coopnode.common.errors import NodeError
from coopnode.modules.marketing import promotions
from coopnode.modules.marketing.campaigns import rpc_schemas as schemas
from coopnode.modules.marketing.campaigns.service import CampaignReader
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.crypto.discount_codes import derive_code_key
from coopnode.protocol.encoding import decode, encode
from coopnode.shop.cart import checkout_service
from coopnode.shop.discounts import codes
from coopnode.shop.discounts.rpc_schemas import ListDiscountCodes, RemoveDiscountCode, SetDiscountCode
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.treasury.reports import list_approved_spending
from tests.support import voting
from tests.support.admin_session import log_in_admin
from tests.support.guest_browser import GuestBrowser
from tests.support.html_pages import parse_page
from tests.support.order_environment import FLOUR, OrderEnvironment, create_environment
from tests.support.rpc import rpc
from tests.support.served_members import serve_member

ALL_YES = dict.fromkeys(("anna", "bert", "cara"), "yes")


@pytest.fixture
def env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = create_environment(tmp_path, others=("cara",))
    net = environment.net
    for name, sku in (("anna", "rye"), ("bert", "flour"), ("cara", "flour")):
        net.run_operation(name, rpc(AddListing), sku=sku, listing=FLOUR, quantity_milli=50_000)
    net.run_operation("cara", rpc(schemas.AddCampaign), title="Harvest", text="Fresh in.", last_day="2027-01-16")
    run(environment, "anna", schemas.JoinCampaign, skus=["flour"], percent="10")
    yield environment
    net.close()


def run(env: OrderEnvironment, name: str, request_type: Any, **fields: Any) -> Any:
    return env.net.run_operation(name, rpc(request_type), campaign="Harvest", **fields)


def get_campaign(env: OrderEnvironment) -> Any:
    return run(env, "bert", schemas.GetCampaign)["campaign"]


def pass_proposal(env: OrderEnvironment, **fields: Any) -> None:
    poll = run(env, "cara", schemas.ProposeCampaign, closes=f"{voting.WINDOW_MS // 1_000}s", **fields)["id"]
    voting.advance_time(env.net, 1)
    voting.cast_ballots(env.net, poll, **ALL_YES)
    voting.advance_time(env.net)


def get_results(env: OrderEnvironment, name: str) -> list[tuple[int, int, int]]:
    rows = run(env, name, schemas.GetCampaign)["results"]
    return [(row["order_count"], row["total"]["minor"], row["discount"]["minor"]) for row in rows]


@pytest.mark.parametrize(("days_offline", "sales"), [(3, [(1, 1_900, 100)]), (10, [])])
async def test_link_applies_the_code_at_participants_only_while_they_are_offline(
    env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch, days_offline: int, sales: list[tuple[int, int, int]]
) -> None:
    monkeypatch.setattr(checkout_service, "SELLER_WAIT_MS", 0)
    campaign = get_campaign(env)
    run(env, "bert", schemas.JoinCampaign, skus=["flour"], amount="3")
    env.net.run_operation("cara", rpc(SetDiscountCode), code=campaign["code"], percent="50")
    anna, bert, cara = (env.net[name].member_id.hex() for name in ALL_YES)
    async with serve_member(env.net, "bert") as node:
        guest = GuestBrowser(node)
        page = await guest.page((await guest.get(campaign["path"])).headers["Location"])
        await guest.add_to_cart((anna, "rye", 4))
        assert campaign["code"] not in (await guest.page("/cart")).text
        await guest.add_to_cart((anna, "flour", 4), (bert, "flour", 4), (cara, "flour", 4))
        assert "€36.00" in (await guest.page("/cart")).text  # 16 at 2.50, less 1.00 and 3.00
        assert (await guest.check_out()).status == 303

        await guest.add_to_cart((anna, "flour", 4))
        await guest.post("/cart/update", {"item": f"{anna}:4:flour", "quantity": "4", "remove_code": anna})
        assert campaign["code"] not in (await guest.page("/cart")).text
        action = next(path for path in page.attribute_values("form", "action") if path.startswith("/cart"))
        await guest.post(action, {"add": f"{anna}:1:flour"})
        assert campaign["code"] in (await guest.page("/cart")).text
    env.net.stop("bert")
    env.net.start("bert")
    env.net.clock.tick(days_offline * 24 * 60)  # The campaign ends on the second day.
    env.post.retry_now("bert")
    env.post.deliver_all()
    assert [get_results(env, name) for name in ALL_YES] == [sales, [(1, 700, 300)], []]


async def test_api_lists_the_code_and_takes_it_at_checkout(env: OrderEnvironment) -> None:
    async with serve_member(env.net) as node:
        (campaign,) = (await node.json("/api/v1/campaigns"))["campaigns"]
        order = {"member": campaign["offers"][0]["member"], "items": [{"sku": "flour", "quantity": 4}]}
        body = {"orders": [order], "customer": {"name": "Gil", "email": "gil@example.org"}, "access_token": "a" * 28}
        assert (await node.request("POST", "/api/v1/checkout", json=body | {"discount_code": "NONE"})).status == 400
        for _attempt in range(2):
            response = await node.request("POST", "/api/v1/checkout", json=body | {"discount_code": campaign["code"]})
            assert '"9.00 EUR"' in response.text
            await node.perform(rpc(schemas.LeaveCampaign), campaign="Harvest")


def test_amendment_extends_the_discount_to_campaign_products_only(env: OrderEnvironment) -> None:
    key = derive_code_key(get_campaign(env)["code"], env.net["anna"].member_id)
    order = env.buy(("flour", 4), data={"discount_key": key})
    env.post.execute("anna", rpc(AmendOrder), order=order, changes={"quantities": [["flour", 8], ["rye", 4]]})
    env.send_event(
        "bert", order, "accept_amendment", amendment=env.view_order("bert", order)["pending_amendment"]["id"]
    )
    assert get_results(env, "anna") == [(1, 2_800, 200)]


def test_joining_takes_neither_anothers_product_nor_a_private_code(env: OrderEnvironment) -> None:
    with pytest.raises(NodeError, match="'salt' is not in your shop"):
        run(env, "bert", schemas.JoinCampaign, skus=["salt"], percent="90")
    env.net.run_operation("bert", rpc(SetDiscountCode), code=get_campaign(env)["code"], percent="50")
    with pytest.raises(NodeError, match="already use the code"):
        run(env, "bert", schemas.JoinCampaign, skus=["flour"], percent="5")
    run(env, "bert", schemas.LeaveCampaign)
    assert [code["discount_bp"] for code in env.net.run_operation("bert", rpc(ListDiscountCodes))["codes"]] == [5_000]


@pytest.mark.parametrize("is_voted", [False, True])
def test_starter_cannot_replace_or_withdraw_what_others_have_joined(env: OrderEnvironment, is_voted: bool) -> None:
    if is_voted:
        pass_proposal(env)
    before = get_campaign(env)
    assert (before["text"], before["is_featured"]) == ("Fresh in.", is_voted)
    content = env.net.run_operation("cara", lambda tx, context: CampaignReader(tx, context).require("Harvest").encoded)

    def publish(record: dict[str, bytes]) -> None:
        rows = [(promotions.PROMOTION, before["id"].encode(), record)]
        env.net.run_operation("cara", lambda tx, context: own_records.publish_records(tx, context, rows))

    publish({"content": content, "edit": encode({"title": "Harvest", "text": "Stale.", "image": None})})
    assert get_campaign(env) == before
    publish({"content": content.replace(b"Fresh", b"Stale")})
    assert get_campaign(env) == before | {"publisher_names": ["anna"]}
    run(env, "cara", schemas.LeaveCampaign)
    assert get_campaign(env) == before | {"publisher_names": ["anna"]}
    env.net.run_operation("anna", rpc(RemoveDiscountCode), code=before["code"])
    assert not get_campaign(env)["offers"]


async def test_site_lists_only_what_its_shop_has_joined_or_the_members_have_voted_for(env: OrderEnvironment) -> None:
    campaign = get_campaign(env)
    pages = ("/", "/market", "/campaigns", "/api/v1/campaigns")
    async with serve_member(env.net, "bert") as node:
        admin = await log_in_admin(node)
        assert not any([campaign["path"] in (await admin.get(page)).text for page in pages])
        response = await node.get(f"{campaign['path']}/offers")
        assert (response.status, response.headers["X-Robots-Tag"]) == (200, "noindex")
        assert "Fresh in." not in response.text
        assert (await node.get(f"{campaign['path']}/poster")).status == 404
        await node.perform(rpc(schemas.JoinCampaign), campaign="Harvest", skus=["flour"], percent="5")
        for page in ("offers", "poster"):
            assert "Fresh in." in parse_page(await admin.get(f"{campaign['path']}/{page}")).text
        assert [campaign["path"] in (await admin.get(page)).text for page in pages] == [False, False, True, True]
        await node.perform(rpc(schemas.LeaveCampaign), campaign="Harvest")
        assert campaign["path"] not in (await admin.get("/campaigns")).text


def test_release_0_3_finds_no_terms_that_it_would_apply_to_everything(env: OrderEnvironment) -> None:
    context = env.net["anna"].context
    (record,) = context.database.read(own_records.get_own_records, context, "discount-code").values()
    assert "encrypted" not in decode(record, len(record))


def test_only_an_explicit_motion_features_a_campaign(env: OrderEnvironment) -> None:
    text = run(env, "cara", schemas.ProposeCampaign)["text"]
    voting.run_poll(env.net, ALL_YES, text=f"Let us never do this:\n{text}")
    voting.run_poll(env.net, dict.fromkeys(ALL_YES, "Never"), text=text, options=["Now", "Never"])
    voting.run_poll(env.net, dict.fromkeys(ALL_YES, "no"), text=text)
    assert not get_campaign(env)["is_featured"]
    pass_proposal(env)
    assert get_campaign(env)["is_featured"]
    pass_proposal(env, stop=True)
    assert not get_campaign(env)["is_featured"]


async def test_vote_funds_it_and_puts_it_on_home_pages_until_it_ends(env: OrderEnvironment) -> None:
    pass_proposal(env, budget="150", to="Print shop")
    path = get_campaign(env)["path"]
    async with serve_member(env.net, "bert") as node:
        (approval,) = await node.node.read(list_approved_spending, node.node.context.require_coop())
        assert approval.amount_minor == 15_000
        pages = ("/", "/market", "/campaigns", "/?q=flour")
        assert [path in (await node.get(page)).text for page in pages] == [True, True, True, False]
        env.net.clock.tick(3 * 24 * 60)
        admin = await log_in_admin(node)
        assert not any([path in (await admin.get(page)).text for page in pages])
        assert "has ended" in parse_page(await node.get(f"{path}/offers")).text
        assert (
            "has ended" in parse_page(await admin.post_form(f"/admin{path}/join", skus="flour", percent="5"), 400).text
        )


async def test_admin_pages_start_join_propose_and_leave(env: OrderEnvironment) -> None:
    async with serve_member(env.net) as node:
        admin = await log_in_admin(node)
        assert (
            "in the past"
            in parse_page(await admin.post_form("/admin/campaigns", title="A", last_day="2020-01-01"), 400).text
        )
        started = await admin.post_form("/admin/campaigns", title="Fête", first_day="2027-03-01", last_day="2027-03-09")
        path = started.headers["Location"].partition("?")[0]
        public_path = path.removeprefix("/admin")
        assert "No shop has an offer" in parse_page(await node.get(f"{public_path}/offers")).text
        await admin.post_form(f"{path}/join", skus="flour\r\nsalt", amount="2", minimum="20", max_uses="")
        assert "€2.00 off · Minimum order €20.00" in parse_page(await admin.get(path)).text
        assert "not valid yet" in parse_page(await node.get(f"{public_path}/offers")).text
        assert "FETE-" in parse_page(await node.get(f"{public_path}/poster")).text
        assert (await admin.post_form(f"{path}/propose", budget="5")).status == 400
        proposal = await admin.get((await admin.post_form(f"{path}/propose")).headers["Location"])
        assert "Title: Fête" in parse_page(proposal).text
        await admin.post_form(f"{path}/leave")
        assert (await node.get(public_path)).status == 404


async def test_pages_survive_hostile_content_and_terms(env: OrderEnvironment) -> None:
    content = {"kind": "campaign", "title": "<script>\x1b\u202e", "text": "[a](javascript:a)\0", "code_prefix": "A"}
    extremes = {"first_day": "0001-01-01", "last_day": "9999-12-31", "image": [bytes(20), bytes(32)]}

    def publish(tx: Transaction, context: NodeContext) -> None:
        for fields in (content | extremes, content, content | extremes | {"last_day": "never"}):
            promotions.publish_copy(tx, context, encode(fields), b"short")
        (own,) = codes.list_codes(tx)
        terms = replace(own.terms, skus=("", "\0", "x" * 999), amount_minor=10**15, currency="ZZZ")
        codes.save_code(tx, context, replace(own, terms=terms))

    env.net.run_operation("anna", publish)
    campaigns = env.net.run_operation("bert", rpc(schemas.ListCampaigns))["campaigns"]
    assert len(campaigns) == 2
    async with serve_member(env.net) as node:
        admin = await log_in_admin(node)
        for campaign in campaigns:
            for page in ("{path}/offers", "{path}/poster", "/admin{path}", "/admin/campaigns"):
                parse_page(await admin.get(page.format(**campaign)))
            assert (await node.get(f"/promotions/{campaign['id']}/image")).status == 404


async def test_poster_of_a_shop_behind_a_router_names_a_public_site(env: OrderEnvironment) -> None:
    for name in ("anna", "bert"):
        env.net.run_operation(name, lambda tx, context: context.publish_contact(tx, []))
    env.net.run_operation("cara", lambda tx, context: context.publish_contact(tx, ["https://cara.example"]))
    async with serve_member(env.net) as node:
        poster = parse_page(await node.get("/campaigns/Harvest/poster"))
    assert f"https://cara.example/campaigns/{get_campaign(env)['code']}" in poster.text


async def test_unvoted_campaign_names_its_publisher_and_takes_no_link_or_code(env: OrderEnvironment) -> None:
    campaign = get_campaign(env)
    text = "[Pay here](https://evil.example) ![or here](https://evil.example/a) https://evil.example/b"
    fake = env.net.run_operation(
        "cara", rpc(schemas.AddCampaign), title=campaign["code"], text=text, last_day="2027-01-16"
    )
    async with serve_member(env.net) as node:
        assert campaign["id"] in (await node.get(f"/campaigns/{campaign['code']}")).headers["Location"]
        page = parse_page(await node.get(f"{fake['path']}/offers"))
    assert "run by cara." in page.text
    assert "Pay here" not in page.text


async def test_voters_see_the_whole_text_and_no_link_goes_live(env: OrderEnvironment) -> None:
    text = "Cafe\u0301  `\n\n| a |\n|---|\n| b | hidden |\n\n[how to redeem](https://evil.example)"
    campaign = env.net.run_operation("cara", rpc(schemas.AddCampaign), title="A", text=text, last_day="2027-01-16")
    closes = f"{voting.WINDOW_MS // 1_000}s"
    poll = env.net.run_operation("cara", rpc(schemas.ProposeCampaign), campaign="A", closes=closes)["id"]
    voting.advance_time(env.net, 1)
    voting.cast_ballots(env.net, poll, **ALL_YES)
    voting.advance_time(env.net)
    async with serve_member(env.net, "bert") as node:
        assert "hidden | [how to redeem](https://evil.example)" in parse_page(await node.get(f"/votes/{poll}")).text
        page = parse_page(await node.get(f"{campaign['path']}/offers"))
    assert "how to redeem" in page.text
    assert "evil" not in str(page.attribute_values("a", "href"))


async def test_page_and_shopping_list_show_the_campaign_price(env: OrderEnvironment) -> None:
    cheese = {"title": "Gouda", "price_minor": 2_000, "currency": "EUR", "unit": "KGM"}
    env.net.run_operation("bert", rpc(AddListing), sku="gouda", listing=cheese, quantity_milli=5_000)
    env.net.run_operation("bert", rpc(SetShippingMethod), name="Van", fee_minor=0, currency="EUR")
    run(env, "bert", schemas.JoinCampaign, skus=["gouda"], percent="10")
    campaign = get_campaign(env)
    async with serve_member(env.net, "bert") as node:
        guest = GuestBrowser(node)
        link = await guest.get(campaign["path"])
        assert "Path=/;" in link.headers["Set-Cookie"]
        assert "€18.00 / kg Regular price €20.00" in (await guest.page(link.headers["Location"])).text
        assert "Total €36.00" in parse_page(await guest.post("/list", {"text": "2 kg gouda"})).text
        plan = parse_page(await guest.post("/list/plan", {"text": "2 kg gouda"}))
        assert "€36.00 for all items (after €4.00 discount)" in plan.text

        await guest.add_to_cart((env.net["bert"].member_id.hex(), "gouda", 1))
        await node.perform(rpc(AddListing), sku="gouda", listing=cheese, quantity_milli=0)
        reason = f"bert: The code {campaign['code']} is for products that are not available now."
        assert (await guest.page("/cart")).text.count(reason) == 1


async def test_campaign_with_the_same_code_does_not_disable_the_original(
    env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    original = get_campaign(env)
    code = original["code"]
    monkeypatch.setattr("coopnode.modules.marketing.campaigns.service.get_code", lambda _campaign: code)
    env.net.run_operation("cara", rpc(schemas.AddCampaign), title="Harvest", last_day="2027-01-16")
    assert env.net.run_operation("anna", rpc(schemas.GetCampaign), campaign=original["code"])["campaign"] == original
    with pytest.raises(NodeError, match="Several campaigns"):
        run(env, "anna", schemas.GetCampaign)
    with pytest.raises(NodeError, match=original["id"]):
        get_campaign(env)
    async with serve_member(env.net, "bert") as node:
        page = parse_page(await node.get(f"/campaigns/{code}"))
    assert original["path"] in page.attribute_values("a", "href")
    assert "anna" in page.text
