"""Moderation from a buyer's report to a hold, and a crawl of every public route for what must be gone.

Routes come from the router, so a new one is crawled without a change here. Anna runs the site, Bert sells the offending
listing, and Carl resells it and is the steward.
"""

from __future__ import annotations

import re
from dataclasses import replace

import pytest

from coopnode.common.errors import NodeError
from coopnode.node.catalog.visibility import load_visibility
from coopnode.node.state.publisher import HaltReason
from coopnode.protocol.catalog.records import HIDDEN
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.buyers.guests.rpc_schemas import EraseGuestData
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.moderation import notifications as moderation
from coopnode.shop.moderation import reports
from coopnode.shop.moderation.rpc_schemas import GetModerationLog, HideTarget, ListReports, ProposeHold, UnhideTarget
from coopnode.shop.moderation.tables import ListingReportTable
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from tests.shop.moderation.moderated_market import KNIFE, LISTING_MARKER, market, place_hold, publish
from tests.shop.moderation.reports import REPORT, elect_steward
from tests.support.admin_session import log_in_admin
from tests.support.guest_browser import GuestBrowser
from tests.support.html_pages import parse_page
from tests.support.members import InMemoryCoop
from tests.support.notifications import take_due_emails
from tests.support.rpc import rpc
from tests.support.served_members import serve_member
from tests.support.voting import advance_time, cast_ballots
from tests.support.web_harness import HttpResponse, RunningNode

__all__ = ["market"]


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
