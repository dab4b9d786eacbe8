"""The fee can be neither avoided nor forged: accrual, disputed claims and the treasurer's audit across nodes."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.messaging.messages import make_party_id, make_thread_id
from coopnode.protocol.treasury import audits
from coopnode.shop.orders import buyer_automation, treasury_reporting
from coopnode.shop.orders.buyer_automation import GUEST_SEAT, PriceLimit
from coopnode.shop.orders.rpc_schemas import GetOrder, SubmitOrderAction
from coopnode.shop.treasury.rpc_schemas import GetStatement, GetTreasuryReport
from coopnode.shop.treasury.tables.sales import TreasurySaleTable
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.audit_steps import (
    MONTH,
    buy_anvil,
    leave,
    list_outstanding,
    pass_days,
    request_proof,
    send_as_seller,
    transport,
)
from tests.shop.treasury.treasury_coop import appoint_treasurer, publish_all_accounts, set_policy
from tests.support.rpc import rpc

__all__ = ["transport"]


def drop_sales(transport: FakeTransport, name: str, order: str) -> None:
    """Make a member omit an order from their report."""
    transport.net[name].context.write(
        lambda tx: tx.table(TreasurySaleTable).set_order_sales(bytes.fromhex(order), [], b"")
    )


def forge_purchase(transport: FakeTransport) -> None:
    key = f"202701/EUR/{transport.net['anna'].member_id.hex()}".encode()
    record = {"sold": [0, 0, 0, bytes(32), 0, 0, 0], "bought": [100, 5_000_000, 1, bytes(32), 0, 0, 0]}
    transport.net.run_operation(
        "bert", lambda tx, context: own_records.publish_records(tx, context, [("account", key, record)])
    )


def get_report(transport: FakeTransport, name: str) -> tuple[int, Any]:
    """Return anna's fee and the disputes, as the named member's node computes them."""
    report = transport.net.run_operation(name, rpc(GetTreasuryReport))
    rows = [row for totals in report["currencies"] for row in totals["members"] if row["member_name"] == "anna"]
    return sum(row["fee"]["minor"] for row in rows), report["discrepancies"]


@pytest.mark.parametrize("host", ["anna", "bert"])
def test_paid_guest_order_owes_the_fee(transport: FakeTransport, host: str) -> None:
    def check_out(tx: Transaction, context: NodeContext) -> str:
        mailbox = MessageBox(tx, context)
        anna = transport.net["anna"].member_id
        thread_id = buyer_automation.request_quote(
            mailbox,
            anna,
            [("anvil", 1)],
            {},
            {"name": "Guest"},
            bytes(16),
            seat=GUEST_SEAT,
            price_limit=PriceLimit(119_000, "EUR"),
        )
        return thread_id.hex()

    send_as_seller(transport, transport.execute(host, check_out), "shipment", "confirm_payment")
    publish_all_accounts(transport)
    assert get_report(transport, "cara") == (1_000, [])


def test_fee_accrues_two_weeks_after_shipping(transport: FakeTransport) -> None:
    buy_anvil(transport, "shipment")
    pass_days(transport, 13)
    assert get_report(transport, "cara") == (0, [])
    pass_days(transport, 1)
    publish_all_accounts(transport)
    assert get_report(transport, "cara") == (1_000, [])


def test_postdated_message_is_not_accepted(transport: FakeTransport) -> None:
    net = transport.net
    order = buy_anvil(transport)

    def ship_next_year(tx: Transaction, context: NodeContext) -> None:
        mailbox = MessageBox(tx, context)
        body = {"event": "shipment", "shipment": 1, "status": "shipped"}
        net.clock.now_us += 365 * DAY_MS * 1_000
        mailbox.send("order", body, thread_id=bytes.fromhex(order), to=[make_party_id(net["bert"].member_id)])
        net.clock.now_us -= 365 * DAY_MS * 1_000

    net.run_operation("anna", ship_next_year)
    transport.retry_now("anna")
    transport.deliver_all()
    assert net.run_operation("bert", rpc(GetOrder), order=order)["status"] == "accepted"


def test_forged_account_record_is_an_unproven_claim(transport: FakeTransport) -> None:
    forge_purchase(transport)
    for name in ("anna", "cara"):
        fee_minor, (claim,) = get_report(transport, name)
        assert (fee_minor, claim["sold"], claim["bought_fee"]["minor"], claim["proven"]) == (0, None, 5_000_000, None)
    assert transport.net.run_operation("anna", rpc(GetStatement), period=MONTH)["statements"] == []
    request_proof(transport)
    fee_minor, (claim,) = get_report(transport, "cara")
    assert (fee_minor, claim["proven_fee"]["minor"]) == (0, 0)


@pytest.mark.parametrize("treasurer", ["cara", "bert"])
def test_audit_proves_a_fee_that_the_seller_omitted(transport: FakeTransport, treasurer: str) -> None:
    appoint_treasurer(transport.net, treasurer)
    drop_sales(transport, "anna", buy_anvil(transport, "confirm_payment"))
    publish_all_accounts(transport)
    assert get_report(transport, treasurer)[0] == 0
    request_proof(transport, treasurer)
    fee_minor, (claim,) = get_report(transport, treasurer)
    assert (fee_minor, claim["proven"]["text"]) == (1_000, "1000.00 EUR")


def test_silent_seller_only_delays_the_audit(transport: FakeTransport, monkeypatch: pytest.MonkeyPatch) -> None:
    drop_sales(transport, "anna", buy_anvil(transport, "confirm_payment"))
    publish_all_accounts(transport)
    monkeypatch.setattr(treasury_reporting, "publish_accounts", lambda _: None)
    transport.net.offline.add("anna")
    request_proof(transport)
    pass_days(transport, 6)
    fee_minor, (claim,) = get_report(transport, "cara")
    assert (fee_minor, claim["proof_deadline_ms"] is None) == (0, False)
    pass_days(transport, 1)
    assert get_report(transport, "cara")[0] == 1_000


def test_audit_bills_a_purchase_that_the_buyer_omitted(transport: FakeTransport) -> None:
    set_policy(transport.net, "central_billing", "yes")
    drop_sales(transport, "bert", buy_anvil(transport, "shipment", "complete"))
    publish_all_accounts(transport)
    arguments = {"period": MONTH, "member": transport.net["bert"].member_id.hex()}
    assert transport.net.run_operation("cara", rpc(GetStatement), **arguments)["statements"] == []
    request_proof(transport)
    (statement,) = transport.net.run_operation("cara", rpc(GetStatement), **arguments)["statements"]
    assert statement["balance"]["minor"] == -119_000


def test_orders_are_disclosed_only_to_a_treasurer_and_only_in_a_dispute(transport: FakeTransport) -> None:
    net = transport.net
    buy_anvil(transport, "confirm_payment")
    publish_all_accounts(transport)
    with pytest.raises(InvalidInputError, match="no dispute"):
        request_proof(transport)

    def count_responses(subject: bytes) -> int:
        thread_id = make_thread_id(audits.AUDIT, net["cara"].member_id, net["anna"].member_id, subject)

        def ask(tx: Transaction, context: NodeContext) -> None:
            mailbox = MessageBox(tx, context)
            anna = net["anna"].member_id
            body = {"month": 202701, "currency": "EUR", "seller": anna, "buyer": net["bert"].member_id, "threads": []}
            mailbox.send(audits.AUDIT, body, thread_id=thread_id, to=[make_party_id(anna)])

        transport.execute("cara", ask)
        return len(net["cara"].context.database.read(lambda tx: tx.messages.list_thread(thread_id))) - 1

    assert count_responses(b"1" * 16) == 0
    forge_purchase(transport)
    assert count_responses(b"2" * 16) == 1
    appoint_treasurer(net, "bert")
    assert count_responses(b"3" * 16) == 0
    with pytest.raises(NodeError, match="Only the treasurer"):
        request_proof(transport)


@pytest.mark.parametrize("name", ["anna", "bert"])
def test_leaving_cancels_no_debt(transport: FakeTransport, name: str) -> None:
    set_policy(transport.net, "central_billing", "yes")
    buy_anvil(transport, "shipment", "complete")
    publish_all_accounts(transport)
    leave(transport, name)
    assert list_outstanding(transport) == [118_000, -119_000]


def test_hiding_the_receipt_does_not_prove_a_backdated_sale(transport: FakeTransport) -> None:
    net = transport.net
    set_policy(net, "central_billing", "yes")
    order = buy_anvil(transport)
    net.run_operation("anna", rpc(SubmitOrderAction), order=order, side="seller", action="shipment")
    transport.is_lost = lambda source, target: (source, target) == ("bert", "anna")
    pass_days(transport, 20)
    publish_all_accounts(transport)
    request_proof(transport)
    assert list_outstanding(transport) == [-1_000], "anna owes the fee that she admits, and bert nothing"
