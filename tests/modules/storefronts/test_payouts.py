"""Reversals, the limits on payouts, and what follows a refund, through the operations of three nodes."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.modules.storefronts.rpc_schemas import GrantLicense, ListCommissions
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.own_records import publish_records
from coopnode.node.storage import Transaction
from coopnode.protocol.treasury.sales_reports import (
    ACCOUNT_COLLECTION,
    AccountEntry,
    AccountKey,
    BilledAmounts,
    SalesTotal,
)
from coopnode.shop.orders import buyer_automation
from coopnode.shop.orders.rpc_schemas import CloseOrder, GetOrder, SubmitOrderAction
from coopnode.shop.treasury.rpc_schemas import (
    ExportJournal,
    GetStatement,
    GetTreasuryReport,
    MarkStatementPaid,
    ReverseJournalEntry,
    SetTreasuryAccount,
)
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.journal_steps import MONTH, get_figure, get_report, list_items, record
from tests.shop.treasury.treasury_coop import appoint_treasurer, publish_all_accounts, set_policy
from tests.support.members import InMemoryCoop, set_up_once
from tests.support.rpc import rpc

PAN = {"title": "Pan", "price_minor": 11_900, "currency": "EUR", "tax_bp": 1_900}


@pytest.fixture
@set_up_once
def transport(net: InMemoryCoop) -> FakeTransport:
    """A fee of 1 %, central billing, refunds by sales. Tools pays 10 % commission, and the mill is the treasurer."""
    net.create_coop("mill", "tools", "blog")
    transport = FakeTransport(net)
    transport.publish_contacts()
    for name, value in (("fee_bp", 100), ("central_billing", "yes"), ("refund_basis", "sales")):
        set_policy(net, name, value)
    appoint_treasurer(net, "mill")
    for name in ("tools", "blog"):
        net.run_operation(name, rpc(AddListing), sku="pan", listing=PAN, quantity_milli=2_000_000)
    transport.execute("tools", rpc(GrantLicense), commission_bp=1_000)
    return transport


def act(transport: FakeTransport, seller: str, order: str, action: str, **data: Any) -> Any:
    return transport.execute(seller, rpc(SubmitOrderAction), order=order, side="seller", action=action, data=data)


def sell(transport: FakeTransport, seller: str, node: str, quantity: int = 1, *, is_guest: bool = True) -> str:
    """Complete an order that *node* places through the blog's storefront."""
    net = transport.net

    def place_order(tx: Transaction, context: NodeContext) -> Any:
        box = MessageBox(tx, context)
        limit = buyer_automation.PriceLimit(10**9, "EUR")
        via = {"referrer": {"member": net["blog"].member_id, "storefront": "school"}}
        items = [("pan", quantity)]
        thread_id = buyer_automation.request_quote(
            box, net[seller].member_id, items, via, {}, bytes(16), seat=int(is_guest), price_limit=limit
        )
        return thread_id.hex()

    order: str = transport.execute(node, place_order)
    if net.run_operation(seller, rpc(GetOrder), order=order, side="seller")["status"] == "ordered":
        act(transport, seller, order, "accept")
    act(transport, seller, order, "shipment")
    act(transport, seller, order, "complete")
    return order


def test_invented_sale_brings_less_than_its_fee_and_a_later_refund_is_taken_back(transport: FakeTransport) -> None:
    record(transport, "contribution", "5000", name="Bank")
    order = sell(transport, "blog", "blog", 500)  # 50,000.00 net
    act(transport, "blog", order, "confirm_payment")
    publish_all_accounts(transport)
    assert (get_figure(transport, "blog", "fee"), get_figure(transport, "blog", "patronage_refund")) == (50_000, 0)
    record(transport, "fee", "500", "blog", period=MONTH)
    assert get_figure(transport, "blog", "patronage_refund") == 40_000, "the fee less the reserve of 20 %"
    with pytest.raises(InvalidInputError, match="only after the end of its year"):
        record(transport, "patronage_refund", "400", "blog", period="2027")

    transport.net.clock.tick(366 * 24 * 60)
    with pytest.raises(InvalidInputError, match=r"Only 400\.00 EUR is approved or due"):
        record(transport, "patronage_refund", "400.01", "blog", period="2027")
    record(transport, "patronage_refund", "400", "blog", period="2027")
    act(transport, "blog", order, "refund", amount_minor=5_950_000)
    publish_all_accounts(transport)
    for kind, due in (("fee_refund", "100"), ("payout", "0")):
        with pytest.raises(InvalidInputError, match=rf"Only {due}\.00 EUR"):
            record(transport, kind, "100.01", "blog", period="2028-01")
    blog = transport.net["blog"].member_id.hex()
    settled = transport.execute("mill", rpc(MarkStatementPaid), member=blog, period="2028-01")
    assert settled["amount"]["minor"] == 10_000, "the fee of 500.00, less the 400.00 that came back already"
    report = get_report(transport, "2028")
    assert (report["balance"]["minor"], report["pass_through"]["minor"], report["excess_entries"]) == (500_000, 0, [])
    assert [row["fee_outstanding"]["minor"] for row in report["members"]] == [0]
    assert get_figure(transport, "blog", "patronage_refund") == 0, "it is not taken back twice"
    assert transport.net.run_operation("blog", rpc(GetStatement), period="2028-02")["statements"] == []


def test_refund_that_is_taken_back_is_no_paid_fee_of_a_later_year(transport: FakeTransport) -> None:
    blog = transport.net["blog"].member_id.hex()

    def get_refunds(year: int) -> int:
        return sum(row["patronage_refund"]["minor"] for row in get_report(transport, str(year))["members"])

    order = sell(transport, "blog", "blog", 100)  # a fee of 100.00
    act(transport, "blog", order, "confirm_payment")
    publish_all_accounts(transport)
    record(transport, "fee", "100", "blog", period=MONTH)
    # In the last year, the new sale and the return cancel each other in the totals.
    for year, days, refund, fee in ((2028, 366, "80", 200), (2029, 335, "160", 100)):
        transport.net.clock.tick(days * 24 * 60)
        appoint_treasurer(transport.net, "mill")
        record(transport, "patronage_refund", refund, "blog", period=str(year - 1))
        act(transport, "blog", order, "refund", amount_minor=1_190_000)
        publish_all_accounts(transport)
        settled = transport.execute("mill", rpc(MarkStatementPaid), member=blog, period=f"{year}-01")
        assert settled["amount"]["minor"] == 2_000, "a fee of 100.00, less its refund of 80.00"

        transport.net.clock.tick(31 * 24 * 60)
        order = sell(transport, "blog", "blog", fee)
        act(transport, "blog", order, "confirm_payment")
        publish_all_accounts(transport)
        assert get_refunds(year) == 0, "the only fee of this year is unpaid"
        record(transport, "fee", "25", "blog", period=f"{year}-02")
        assert get_refunds(year) == 2_000
        record(transport, "fee", str(fee - 25), "blog", period=f"{year}-02")
        assert get_refunds(year) == fee * 80
        assert get_report(transport, str(year))["excess_entries"] == []


def test_reversal_voids_the_entry_that_it_names(transport: FakeTransport) -> None:
    entry = record(transport, "contribution", "100", name="Typo")
    with pytest.raises(InvalidInputError, match="reverse it"):
        record(transport, "contribution", "-100", name="Typo")
    with pytest.raises(NodeError, match="Only the treasurer"):
        transport.execute("blog", rpc(ReverseJournalEntry), entry=entry, reason="Typo")
    with pytest.raises(InvalidInputError, match="Enter a short reason"):
        transport.execute("mill", rpc(ReverseJournalEntry), entry=entry, reason=" ")
    reversal = transport.execute("mill", rpc(ReverseJournalEntry), entry=entry[:8], reason="Typo")["id"]
    report = get_report(transport)
    assert (report["income"]["minor"], report["balance"]["minor"]) == (0, 0)
    assert [(row["id"], row["reversal"]["id"]) for row in report["entries"]] == [(entry, reversal)]
    for text, message in ((entry, "already been reversed"), (reversal, "cannot be reversed"), ("", "No single")):
        with pytest.raises(InvalidInputError, match=message):
            transport.execute("mill", rpc(ReverseJournalEntry), entry=text, reason="Again")
    export = transport.net.run_operation("blog", rpc(ExportJournal), format="csv")["text"]
    assert f"Typo,-100.00,EUR,Reversal of {entry}: Typo,{reversal}" in export


def test_payouts_are_limited_to_what_is_due_and_can_be_corrected(transport: FakeTransport) -> None:
    sell(transport, "blog", "tools", is_guest=False)
    publish_all_accounts(transport)
    for kind, member, due in (("payout", "blog", "118"), ("payout", "tools", "0"), ("expense", "", "0")):
        with pytest.raises(InvalidInputError, match=rf"Only {due}\.00 EUR"):
            record(transport, kind, "118.01", member, period=MONTH)
    excess = record(transport, "payout", "1180", "blog", period=MONTH, allow_excess=True)
    assert [entry["id"] for entry in get_report(transport)["excess_entries"]] == [excess]
    transport.execute("mill", rpc(ReverseJournalEntry), entry=excess, reason="Typo")
    with pytest.raises(InvalidInputError, match="awaits this money from tools"):
        record(transport, "payout", "118", "blog", period=MONTH)
    transport.execute("mill", rpc(MarkStatementPaid), member="tools", period=MONTH)
    blog = transport.net["blog"].member_id.hex()
    assert transport.execute("mill", rpc(MarkStatementPaid), member=blog, period=MONTH)["amount"]["minor"] == 11_800
    assert get_report(transport)["excess_entries"] == []


@pytest.mark.parametrize("node", ["blog", "mill"])
def test_fee_and_commission_follow_partial_and_full_refunds(transport: FakeTransport, node: str) -> None:
    order = sell(transport, "tools", node)
    act(transport, "tools", order, "confirm_payment")
    for refund_minor, commission_minor, fee_minor in ((2_975, 750, 75), (8_925, 0, 0)):
        transport.net.clock.tick(1)
        act(transport, "tools", order, "refund", amount_minor=refund_minor)
        (earned,) = transport.net.run_operation("blog", rpc(ListCommissions))["earned"]
        assert (earned["due"]["minor"], get_figure(transport, "tools", "fee")) == (commission_minor, fee_minor)
    publish_all_accounts(transport)
    assert [row[-1] for row in list_items(transport, "blog")] == [1_000, -250, -750]


def test_statement_lists_each_order_commission_and_fee(transport: FakeTransport) -> None:
    act(transport, "tools", sell(transport, "tools", "blog", 2), "confirm_payment")
    sell(transport, "tools", "blog", is_guest=False)  # no commission on the storefront's own purchase
    sell(transport, "blog", "tools", 3, is_guest=False)
    account = {"name": "Valley Co-op", "iban": "DE02120300000000202051", "bic": ""}
    transport.execute("mill", rpc(SetTreasuryAccount), account=account)
    publish_all_accounts(transport)
    assert sorted(list_items(transport, "tools")) == [
        ("commissions_owed", "2027-00001", "blog", -2_000),
        ("fees", "2027-00001", "", -200),
        ("fees", "2027-00002", "blog", -100),
        ("purchases", "2027-00001", "blog", -35_700),
        ("sales", "2027-00002", "blog", 11_900),
    ]
    tools = transport.net["tools"].member_id.hex()
    view = transport.net.run_operation("mill", rpc(GetStatement), period=MONTH, member=tools)
    assert view["account"].items() >= account.items()
    assert view["due_ms"] == 1_802_606_400_000  # February 14, 2027
    assert view["statements"][0]["number"] == f"202701-{tools[:8].upper()}-EUR"
    assert not any(item["order_number"] for section in view["statements"][0]["sections"] for item in section["items"])
    sell(transport, "blog", "tools", is_guest=False)
    assert list_items(transport, "tools")[-1] == ("adjustments", "", "", 11_900), "not published yet"


def test_unpaid_guest_order_earns_no_commission_and_is_not_the_sites_purchase(transport: FakeTransport) -> None:
    order = sell(transport, "tools", "blog")
    publish_all_accounts(transport)
    assert [row[0] for row in list_items(transport, "tools")] == ["fees"]
    assert [get_figure(transport, "blog", name) for name in ("bought", "guest_purchases")] == [0, 10_000]
    act(transport, "tools", order, "confirm_payment")
    publish_all_accounts(transport)
    assert [(row[0], row[-1]) for row in list_items(transport, "blog")] == [("commissions_earned", 1_000)]


def test_report_is_disputed_only_after_the_other_side_could_have_answered(transport: FakeTransport) -> None:
    def claim(tx: Transaction, context: NodeContext) -> None:
        key = AccountKey(202701, "EUR", transport.net["blog"].member_id).to_key()
        publish_records(tx, context, [(ACCOUNT_COLLECTION, key, AccountEntry(SalesTotal(100, 1, 1)).to_value())])

    transport.execute("tools", claim)
    for is_awaiting in (True, False):
        [trade] = transport.net.run_operation("mill", rpc(GetTreasuryReport))["discrepancies"]
        assert trade["is_awaiting_confirmation"] is is_awaiting
        transport.net.clock.tick(121)


def test_statement_awaits_confirmation_until_the_other_side_could_have_answered(transport: FakeTransport) -> None:
    def claim(tx: Transaction, context: NodeContext) -> None:
        key = AccountKey(202701, "EUR", transport.net["blog"].member_id).to_key()
        entry = AccountEntry(SalesTotal(100, 1, 1), billed_sales=BilledAmounts(100))
        publish_records(tx, context, [(ACCOUNT_COLLECTION, key, entry.to_value())])

    transport.execute("tools", claim)
    for is_awaiting in (True, False):
        [trade] = transport.net.run_operation("tools", rpc(GetStatement), period=MONTH)["discrepancies"]
        assert trade["is_awaiting_confirmation"] is is_awaiting
        transport.net.clock.tick(121)


def test_closing_an_uncollected_order_takes_back_its_fee(transport: FakeTransport) -> None:
    order = sell(transport, "tools", "blog")
    context = transport.net["tools"].context
    act(transport, "tools", order, "shipment", shipment=1, status="ready")
    view = transport.execute("tools", rpc(CloseOrder), order=order, not_collected=True)
    assert (view["display_status"], view["balance_due"]["minor"]) == ("expired", 0)
    publish_all_accounts(transport)
    assert get_figure(transport, "tools", "fee") == 0
    listing = context.write(lambda tx: CatalogReader(tx, context).get_listing(context.member_id, "pan"))
    assert listing
    assert listing["stock"][0]["quantity_milli"] == 2_000_000
    act(transport, "tools", paid := sell(transport, "tools", "blog"), "confirm_payment")
    for refused, reason in ((order, "Only an open order"), (paid, "receive packed ones as a return")):
        with pytest.raises(InvalidInputError, match=reason):
            transport.execute("tools", rpc(CloseOrder), order=refused, not_collected=True)
