"""Advertisements need a contribution and a vote, and appear only on the co-op's pages."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import NodeError
from coopnode.modules.marketing.advertisements import rpc_schemas as schemas
from coopnode.modules.marketing.advertisements.service import choose_advertisement
from coopnode.modules.marketing.promotions import load_promotions, publish_copy
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.storage.image_store import ImageStore
from coopnode.protocol.catalog.promotions import AdvertisementContent
from coopnode.shop.treasury.rpc_schemas import RecordJournalEntry, ReverseJournalEntry
from tests.support import voting
from tests.support.admin_session import log_in_admin
from tests.support.html_pages import parse_page
from tests.support.members import InMemoryCoop
from tests.support.photos import make_image
from tests.support.rpc import rpc
from tests.support.served_members import serve_member

CLOSES = f"{voting.WINDOW_MS // 1_000}s"


@pytest.fixture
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
        await admin.post_form("/admin/advertisements/remove", advertisement=advertisement)
        assert "sponsor.example" not in (await admin.get("/market")).text


def test_anothers_copy_does_not_outlast_a_withdrawal(coop: InMemoryCoop) -> None:
    approve(coop, propose(coop, "Bank"))
    bert = coop["bert"].context
    [copy] = bert.database.read(
        lambda tx: load_promotions(tx, bert, CatalogReader(tx, bert), AdvertisementContent)
    ).values()
    coop.run_operation("anna", rpc(schemas.RemoveAdvertisement), advertisement=copy.id)
    coop.run_operation("bert", lambda tx, context: publish_copy(tx, context, copy.encoded))
    assert watch_rotation(coop) == []
