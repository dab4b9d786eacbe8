"""Tests for central billing: every node must compute the same monthly statements."""

from __future__ import annotations

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.state.context import NodeContext
from coopnode.protocol.governance.versions import SUPPORTED_VERSION
from coopnode.shop.invoices.rpc_schemas import ExportOrderDocument, SetInvoiceSettings
from coopnode.shop.orders.rpc_schemas import GetOrder, SubmitOrderAction
from coopnode.shop.treasury.rpc_schemas import (
    ExportJournal,
    ExportStatements,
    GetStatement,
    GetTreasuryReport,
    MarkStatementPaid,
    RecordJournalEntry,
    SetNodeCost,
    SetTreasuryAccount,
)
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.audit_steps import pass_days
from tests.shop.treasury.billed_orders import MONTH, complete_order, get_balances, transport
from tests.shop.treasury.treasury_coop import appoint_treasurer, publish_all_accounts, set_policy, write_accounts
from tests.support.dashboard import get_tasks
from tests.support.order_environment import INVOICE_SETTINGS
from tests.support.rpc import rpc

__all__ = ["transport"]


pytestmark = pytest.mark.batch


def test_all_nodes_compute_the_same_balanced_statements(transport: FakeTransport) -> None:
    complete_order(transport, "anna", "bert", 2)
    complete_order(transport, "bert", "cara", 3)
    complete_order(transport, "cara", "anna", 1)
    publish_all_accounts(transport)
    responses = [
        transport.net.run_operation(name, rpc(GetStatement), period=MONTH) for name in ("anna", "bert", "cara")
    ]
    assert responses[0]["currencies"] == responses[1]["currencies"] == responses[2]["currencies"]
    assert get_balances(transport) == {
        "anna": 2_140 - 1_070 - 40,
        "bert": 3_210 - 2_140 - 60,
        "cara": 1_070 - 3_210 - 20,
    }
    assert sum(get_balances(transport).values()) + responses[0]["currencies"][0]["coop_fees"]["minor"] == 0
    table = transport.net.run_operation("bert", rpc(ExportStatements), period=MONTH)["text"].splitlines()
    assert table[1].endswith(",anna,EUR,21.40,0.00,10.70,0.00,0.40,10.30,10.30,0.00,0.00,0.00,0.00,0.00")


def test_centrally_billed_order_cannot_be_paid_separately(transport: FakeTransport) -> None:
    net = transport.net
    for name in ("anna", "bert"):
        net.run_operation(name, rpc(SetInvoiceSettings), **INVOICE_SETTINGS)
    order = complete_order(transport, "anna", "bert", 2)
    details = net.run_operation("bert", rpc(GetOrder), order=order)
    assert (details["on_statement"], details["statement_month"]) == (True, 202701)
    with pytest.raises(InvalidInputError, match="Do not pay it separately"):
        transport.execute("bert", rpc(SubmitOrderAction), order=order, side="buyer", action="report_payment")
    (invoice,) = transport.execute("anna", rpc(SubmitOrderAction), order=order, side="seller", action="invoice")[
        "invoices"
    ]
    assert (invoice["account"], invoice["due_ms"]) == (None, None)
    file = net.run_operation("bert", rpc(ExportOrderDocument), order=order, kind="invoice")
    assert b"No separate payment is needed" in bytes(file["content"])
    transport.execute(
        "anna",
        rpc(SubmitOrderAction),
        order=order,
        side="seller",
        action="confirm_payment",
        data={"amount_minor": 2_140},
    )
    publish_all_accounts(transport)
    assert get_balances(transport) == {"anna": -40, "bert": 0}, "only the fee remains after a direct payment"


def test_orders_placed_before_central_billing_are_paid_directly(transport: FakeTransport) -> None:
    set_policy(transport.net, "central_billing", "no")
    order = complete_order(transport, "anna", "bert", 2)
    set_policy(transport.net, "central_billing", "yes")
    assert not transport.net.run_operation("bert", rpc(GetOrder), order=order)["on_statement"]
    transport.execute("bert", rpc(SubmitOrderAction), order=order, side="buyer", action="report_payment")
    publish_all_accounts(transport)
    assert get_balances(transport) == {"anna": -40}


def test_sale_reported_by_one_side_is_not_billed(transport: FakeTransport) -> None:
    complete_order(transport, "anna", "bert", 2)
    transport.net.clock.tick(61)
    transport.net.run_operation("anna", write_accounts)
    (mismatch,) = transport.net.run_operation("cara", rpc(GetStatement), period=MONTH)["discrepancies"]
    assert (mismatch["seller_name"], mismatch["sold"]["minor"], mismatch["bought"]["minor"]) == ("anna", 2_140, 0)
    assert get_balances(transport) == {"anna": -40}


def test_treasurer_settles_statements_without_counting_them_as_income(transport: FakeTransport) -> None:
    net = transport.net
    complete_order(transport, "anna", "bert", 2)
    publish_all_accounts(transport)
    anna, bert = (net[name].member_id.hex() for name in ("anna", "bert"))
    with pytest.raises(NodeError, match="Only the treasurer"):
        net.run_operation("cara", rpc(MarkStatementPaid), member=anna, period=MONTH)
    appoint_treasurer(net, "cara")
    for fields, message in (
        ({"period": "2027"}, "covers one month"),
        ({"period": MONTH, "expected_minor": 100}, "has changed since"),
        ({"period": MONTH, "currency": "chf"}, "no outstanding balance"),
        ({}, "no outstanding balance"),
    ):
        with pytest.raises(InvalidInputError, match=message):
            net.run_operation("cara", rpc(MarkStatementPaid), member=anna, **fields)
    net.run_operation("cara", rpc(MarkStatementPaid), member=bert, period=MONTH, expected_minor=-2_140)
    (treasury,) = net.run_operation("anna", rpc(GetTreasuryReport))["currencies"]
    assert (treasury["balance"]["minor"], treasury["pass_through"]["minor"], treasury["income"]["minor"]) == (
        2_140,
        2_140,
        40,  # the fee, although it is not paid yet
    )
    net.run_operation("cara", rpc(MarkStatementPaid), member=anna, period=MONTH)
    (treasury,) = net.run_operation("anna", rpc(GetTreasuryReport))["currencies"]
    assert (treasury["balance"]["minor"], treasury["pass_through"]["minor"], treasury["income"]["minor"]) == (40, 0, 40)
    assert get_balances(transport, "bert", "outstanding") == {"anna": 0, "bert": 0}
    journal = net.run_operation("bert", rpc(ExportJournal))["text"]
    assert (journal.count("  Assets:Treasury"), "Assets:Treasury  -21.00 EUR" in journal) == (2, True)


def test_complaint_about_received_goods_leaves_them_billed(transport: FakeTransport) -> None:
    order = complete_order(transport, "anna", "bert", 2)
    transport.execute("bert", rpc(SubmitOrderAction), order=order, action="dispute", data={"text": "One bag is torn"})
    publish_all_accounts(transport)
    assert get_balances(transport, "cara", "outstanding") == {"anna": 2_100, "bert": -2_140}


@pytest.mark.parametrize(("days", "month"), [(31, "2027-02"), (396, "2028-02")])
def test_credit_for_an_unpaid_order_never_costs_its_seller(transport: FakeTransport, days: int, month: str) -> None:
    net = transport.net
    set_policy(net, "fee_bp", 0)
    unpaid = complete_order(transport, "anna", "bert", 2, is_confirmed=False)
    publish_all_accounts(transport)
    pass_days(transport, days)
    transport.execute("bert", rpc(SubmitOrderAction), order=unpaid, action="dispute", data={"text": "Torn"})
    complete_order(transport, "anna", "cara", 2)
    publish_all_accounts(transport)
    appoint_treasurer(net, "cara")
    anna = net["anna"].member_id.hex()
    net.run_operation("cara", rpc(MarkStatementPaid), member=net["cara"].member_id.hex(), period=month)
    net.run_operation("cara", rpc(RecordJournalEntry), kind="payout", amount="1.40", member=anna, period=month)
    assert net.run_operation("cara", rpc(MarkStatementPaid), member=anna, period=month)["amount"]["minor"] == 2_000
    with pytest.raises(InvalidInputError, match="still awaits"):
        net.run_operation("cara", rpc(MarkStatementPaid), member=net["bert"].member_id.hex(), period=month)


def test_repeated_settlement_is_recorded_once(transport: FakeTransport, monkeypatch: pytest.MonkeyPatch) -> None:
    net = transport.net
    complete_order(transport, "anna", "bert", 2)
    publish_all_accounts(transport)
    appoint_treasurer(net, "cara")
    bert = net["bert"].member_id.hex()
    with monkeypatch.context() as patch:
        patch.setattr(NodeContext, "publish", lambda *_: None)
        net.run_operation("cara", rpc(MarkStatementPaid), member=bert, period=MONTH)
        with pytest.raises(InvalidInputError, match="no outstanding balance"):
            net.run_operation("cara", rpc(MarkStatementPaid), member=bert, period=MONTH)
    net.run_operation("cara", rpc(SetNodeCost), amount="1")
    assert get_balances(transport, "anna", "outstanding")["bert"] == 0


@pytest.mark.parametrize("kind", ["payment", "payout"])
def test_partial_payment_requires_member_and_month(transport: FakeTransport, kind: str) -> None:
    appoint_treasurer(transport.net, "cara")
    fields: dict[str, str] = {"kind": kind, "amount": "1"}
    with pytest.raises(InvalidInputError, match="Select a member"):
        transport.net.run_operation("cara", rpc(RecordJournalEntry), **fields)
    with pytest.raises(InvalidInputError, match="Specify the month"):
        transport.net.run_operation(
            "cara", rpc(RecordJournalEntry), **fields, member=transport.net["anna"].member_id.hex()
        )


def test_unpaid_statement_awaits_its_debtor_and_the_treasurer(transport: FakeTransport) -> None:
    net = transport.net
    complete_order(transport, "anna", "bert", 2)
    publish_all_accounts(transport)
    appoint_treasurer(net, "cara")
    assert get_tasks(net["bert"].context) == {}
    net.clock.tick(62 * 24 * 60)
    assert [get_tasks(net[name].context) for name in ("anna", "bert", "cara")] == [
        {},
        {f"Your unpaid statement for {MONTH}": 1},
        {f"Statements and disputes to settle for {MONTH}": 2},
    ]


def test_fee_is_billed_at_once_without_central_billing(transport: FakeTransport) -> None:
    net = transport.net
    account = {"name": "Co-op", "iban": "DE02120300000000202051", "bic": ""}
    set_policy(net, "central_billing", "no")
    set_policy(net, "fee_bp", 100)
    appoint_treasurer(net, "anna")
    net.run_operation("anna", rpc(SetTreasuryAccount), account=account)
    complete_order(transport, "anna", "bert", 2)
    report = net.run_operation("anna", rpc(GetStatement))
    (bill,) = report["statements"]
    assert (bill["outstanding"]["minor"], bill["number"][:7]) == (-20, "202701-")
    assert report["account"].items() >= account.items()
    assert [item["amount"]["minor"] for part in bill["sections"] for item in part["items"]] == [-20]  # 1 % of 20.00
    publish_all_accounts(transport)
    assert get_balances(transport, "anna", "outstanding")["anna"] == -20
    net.run_operation("anna", rpc(MarkStatementPaid), member=net["anna"].member_id.hex(), period=MONTH)
    assert get_balances(transport, "anna", "outstanding")["anna"] == 0


def test_fee_missed_while_left_behind_is_corrected(transport: FakeTransport) -> None:
    net = transport.net
    set_policy(net, "rules_version", SUPPORTED_VERSION + 1)
    complete_order(transport, "anna", "bert", 2)
    pass_days(transport, 40)  # No other deadline of the order remains.
    set_policy(net, "rules_version", SUPPORTED_VERSION)  # Stands for the upgrade,
    set_policy(net, "fee_bp", 500)  # which reveals the fee that was in force.
    pass_days(transport, 2)
    publish_all_accounts(transport)
    assert sum(get_balances(transport).values()) == -100  # 5 % of 20.00
