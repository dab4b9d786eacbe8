"""Advertisements need a contribution and a vote, and appear only on the co-op's pages."""

from __future__ import annotations

from typing import Any

import pytest
from msgspec.structs import replace

from coopnode.common.errors import NodeError
from coopnode.modules.marketing.advertisements import rpc_schemas as schemas
from coopnode.modules.marketing.advertisements.service import choose_advertisement
from coopnode.modules.marketing.promotions import add_promotion, load_promotions
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.storage.image_store import ImageStore
from coopnode.protocol.catalog.promotions import AdvertisementContent, SharedPromotion, format_approval, format_stop
from coopnode.shop.treasury.rpc_schemas import RecordJournalEntry, ReverseJournalEntry
from tests.support import voting
from tests.support.admin_session import log_in_admin
from tests.support.html_pages import parse_page
from tests.support.members import InMemoryCoop, set_up_once
from tests.support.photos import make_image
from tests.support.rpc import rpc
from tests.support.served_members import serve_member

CLOSES = f"{voting.WINDOW_MS // 1_000}s"


@pytest.fixture
@set_up_once
def coop(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop("anna", "bert")
    election = {"kind": "elect", "office": "treasurer", "candidates": ["anna", "bert"], "term_ms": 10**10}
    voting.run_poll(net, {"anna": "anna", "bert": "anna"}, effect=election)
    for name in ("Bank", "Dairy"):
        net.run_operation("anna", rpc(RecordJournalEntry), kind="contribution", amount="500", name=name)
    return net


def get_id(net: InMemoryCoop, kind: str, sponsor: str) -> Any:
    views = net.run_operation("bert", rpc(schemas.ListAdvertisements))[kind]
    return next(view["id"] for view in views if view["sponsor"] == sponsor)


def propose(net: InMemoryCoop, sponsor: str, **changes: str) -> Any:
    fields = {
        "contribution": get_id(net, "contributions", sponsor),
        "title": "Visit us",
        "url": "https://sponsor.example",
        "image": ImageStore(net["anna"].context.data_dir.images).add_own_image(make_image()).hex(),
        "last_day": "2027-01-16",
    }
    return net.run_operation("anna", rpc(schemas.AddAdvertisement), closes=CLOSES, **fields | changes)


def approve(net: InMemoryCoop, proposal: Any) -> None:
    voting.advance_time(net, 1)
    voting.cast_ballots(net, proposal["id"], anna="yes", bert="yes")
    voting.advance_time(net)


def watch_rotation(net: InMemoryCoop) -> list[str]:
    """Return the sponsors that bert's site shows in four minutes, sorted."""
    context = net["bert"].context
    views = []
    for _minute in range(4):
        net.clock.tick(1)
        views.append(context.database.read(lambda tx: choose_advertisement(tx, context, CatalogReader(tx, context))))
    return sorted(view.sponsor for view in views if view)


def test_sponsors_get_equal_time_while_paid_and_in_their_period(coop: InMemoryCoop) -> None:
    for sponsor, title in (("Bank", "Loans"), ("Bank", "Savings"), ("Dairy", "Milk")):
        approve(coop, propose(coop, sponsor, title=title))
    assert watch_rotation(coop) == ["Bank", "Bank", "Dairy", "Dairy"]
    coop.run_operation("anna", rpc(ReverseJournalEntry), entry=get_id(coop, "contributions", "Bank"), reason="Bounced")
    assert watch_rotation(coop) == ["Dairy"] * 4
    coop.clock.tick(3 * 24 * 60)
    assert watch_rotation(coop) == []


def test_only_a_vote_starts_or_stops_anothers_advertisement(coop: InMemoryCoop) -> None:
    with pytest.raises(NodeError, match="Enter a link"):
        propose(coop, "Bank", url="javascript:alert(1)")
    approve(coop, propose(coop, "Bank"))
    advertisement = get_id(coop, "advertisements", "Bank")
    with pytest.raises(NodeError, match="Another member"):
        coop.run_operation("bert", rpc(schemas.RemoveAdvertisement), advertisement=advertisement)
    approve(
        coop, coop.run_operation("bert", rpc(schemas.StopAdvertisement), advertisement=advertisement, closes=CLOSES)
    )
    propose(coop, "Dairy")
    assert watch_rotation(coop) == []


async def test_it_is_labeled_served_locally_and_not_in_searches(coop: InMemoryCoop) -> None:
    approve(coop, propose(coop, "Bank"))
    advertisement = get_id(coop, "advertisements", "Bank")
    async with serve_member(coop) as node:
        for path in ("/market", "/members", "/about"):
            response = await node.get(path)
            assert "Advertisement Visit us" in parse_page(response).text
            assert 'href="https://sponsor.example" rel="sponsored nofollow noopener noreferrer' in response.text
            assert "Set-Cookie" not in response.headers
        assert (await node.get(f"/promotions/{advertisement}/image")).status == 200
        for path in ("/?q=", "/?q=visit", "/cart", f"/members/{coop['bert'].member_id.hex()}"):
            assert "sponsor.example" not in (await node.get(path)).text
        admin = await log_in_admin(node)
        assert "Running now" in parse_page(await admin.get("/admin/advertisements")).text


def load_advertisements(net: InMemoryCoop) -> dict[str, SharedPromotion[AdvertisementContent]]:
    bert = net["bert"].context
    return bert.database.read(lambda tx: load_promotions(tx, bert, CatalogReader(tx, bert), AdvertisementContent))


@pytest.mark.parametrize("has_decoy", [False, True])
async def test_voters_see_what_a_withheld_advertisement_says_and_are_warned(
    coop: InMemoryCoop, has_decoy: bool
) -> None:
    proposal = propose(coop, "Bank", title="Cheapest rye")
    coop.run_operation("anna", rpc(schemas.RemoveAdvertisement), advertisement=get_id(coop, "advertisements", "Bank"))
    if has_decoy:
        propose(coop, "Bank")
    async with serve_member(coop, "bert") as node:
        page = parse_page(await (await log_in_admin(node)).get(f"/votes/{proposal['id']}"))
    assert "Cheapest rye" in page.text
    assert "This promotion is missing" in page.text


async def test_proposal_that_misstates_an_advertisement_approves_nothing(coop: InMemoryCoop) -> None:
    text = propose(coop, "Bank", title="Cheapest rye")["text"].replace("Cheapest rye", "Loans")
    voting.run_poll(coop, {"anna": "yes", "bert": "yes"}, text=text)
    assert watch_rotation(coop) == []
    poll = voting.open_poll(coop, "anna", text=text)
    async with serve_member(coop, "bert") as node:
        assert "This text differs" in parse_page(await (await log_in_admin(node)).get(f"/votes/{poll}")).text


async def test_stop_that_names_another_title_ends_nothing(coop: InMemoryCoop) -> None:
    approve(coop, propose(coop, "Bank"))
    [advertisement] = load_advertisements(coop).values()
    text = format_stop(advertisement).replace("Visit us", "Cheap junk")
    voting.run_poll(coop, {"anna": "yes", "bert": "yes"}, text=text)
    assert watch_rotation(coop) == ["Bank"] * 4
    poll = voting.open_poll(coop, "anna", text=text)
    async with serve_member(coop, "bert") as node:
        assert "This text differs" in parse_page(await (await log_in_admin(node)).get(f"/votes/{poll}")).text


def test_sponsor_must_be_the_donor(coop: InMemoryCoop) -> None:
    propose(coop, "Bank")
    [honest] = load_advertisements(coop).values()
    coop.run_operation("anna", lambda tx, context: add_promotion(tx, context, replace(honest.content, sponsor="Mill")))
    forged = load_advertisements(coop)[get_id(coop, "advertisements", "Mill")]
    voting.run_poll(coop, {"anna": "yes", "bert": "yes"}, text=format_approval(forged))
    assert watch_rotation(coop) == []


def test_neither_its_proposer_nor_a_second_approval_switches_it_off(coop: InMemoryCoop) -> None:
    proposal = propose(coop, "Bank")
    approve(coop, proposal)
    voting.run_poll(coop, {"anna": "yes", "bert": "yes"}, "bert", text=proposal["text"])
    assert watch_rotation(coop) == ["Bank"] * 4
    [advertisement] = load_advertisements(coop)
    with pytest.raises(NodeError, match="Propose to end it"):
        coop.run_operation("anna", rpc(schemas.RemoveAdvertisement), advertisement=advertisement)


async def test_only_voters_see_the_image_before_the_vote(coop: InMemoryCoop) -> None:
    ImageStore(coop["bert"].context.data_dir.images).add_own_image(make_image())
    proposal = propose(coop, "Bank")
    path = f"/promotions/{get_id(coop, 'advertisements', 'Bank')}/image"
    async with serve_member(coop, "bert") as node:
        admin = await log_in_admin(node)
        assert path in parse_page(await admin.get(f"/votes/{proposal['id']}")).attribute_values("img", "src")
        response = await admin.get(path)
        assert (response.status, response.headers["Cache-Control"]) == (200, "no-store")
        assert (await node.get(path)).status == 404
