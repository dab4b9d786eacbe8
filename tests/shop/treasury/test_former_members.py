"""Every node bills a former member alike. Anna sells bert an anvil for 1,190 EUR, with a fee of 10 EUR."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.protocol.catalog import countersignatures
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.orders.rpc_schemas import CreateOrder
from coopnode.shop.treasury.former_members import preserve_accounts
from coopnode.shop.treasury.rpc_schemas import GetStatement, GetTreasuryReport
from coopnode.shop.treasury.tasks import preserve_former_accounts
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.audit_steps import MONTH, buy_anvil, list_outstanding, pass_days, request_proof
from tests.shop.treasury.departures import BILLED, join, leave, preserve, sell_and_leave, transport
from tests.shop.treasury.raw_records import get_record_keys, publish_rows
from tests.shop.treasury.treasury_coop import (
    appoint_treasurer,
    get_member_totals,
    publish_all_accounts,
    set_policy,
    write_accounts,
)
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc

__all__ = ["transport"]


@pytest.mark.parametrize("is_tie", [False, True])
def test_one_witness_cannot_rewrite_the_reports(transport: FakeTransport, net: InMemoryCoop, is_tie: bool) -> None:
    if not is_tie:
        join(net, "emil")
    sell_and_leave(transport, "bert")
    [denial] = countersignatures.build_witness_list("member", net["bert"].member_id, [], net.clock.now_us // 1_000)
    publish_rows(net, "anna", (countersignatures.COUNTERSIGNED, *denial))
    join(net, "dora")
    net.run_operation("dora", preserve_accounts)  # sees only the lie, and must not repeat it
    preserve(net)
    assert list_outstanding(transport) == BILLED
    assert bool(net.run_operation("dora", rpc(GetStatement), period=MONTH)["discrepancies"]) == is_tie


@pytest.mark.parametrize(("name", "partner"), [("anna", "bert"), ("bert", "anna")])
def test_unreported_trade_is_pointed_out_and_billed(transport: FakeTransport, name: str, partner: str) -> None:
    buy_anvil(transport, "shipment")
    leave(transport, name)
    transport.net.offline.add(name)
    join(transport.net, "dora")
    transport.net.run_operation("dora", lambda tx, context: context.publish_contact(tx, []))
    appoint_treasurer(transport.net, "dora")
    for _ in range(2):  # the sale accrues, then it is published
        pass_days(transport, 1)
    for reader in (partner, "dora"):
        for request in (GetStatement, GetTreasuryReport):
            [row] = transport.net.run_operation(reader, rpc(request), period=MONTH)["discrepancies"]
            assert "has left the co-op" in row["advice"]
    request_proof(transport, "dora")
    pass_days(transport, 8)
    assert list_outstanding(transport, "dora") == BILLED


@pytest.mark.parametrize(("days_left", "fee"), [(0, "20.00 EUR"), (2, "10.00 EUR")])
def test_sales_are_reported_at_once_only_on_the_last_day(transport: FakeTransport, days_left: int, fee: str) -> None:
    net = transport.net
    set_policy(net, "leave_ms", 14 * DAY_MS)
    transport.execute("anna", rpc(LeaveCoop))
    net.clock.tick((14 - days_left) * 24 * 60 - 30)
    for _ in range(2):
        transport.execute(
            "anna", rpc(CreateOrder), items=[{"sku": "anvil", "quantity": 1}], is_paid=True, is_handed_over=True
        )
        net.run_operation("anna", write_accounts)
    report = net.run_operation("bert", rpc(GetTreasuryReport), period=MONTH[:4])
    assert get_member_totals(report, "anna")["fee"] == fee


def test_sale_after_leaving_owes_the_coop_nothing(transport: FakeTransport) -> None:
    sell_and_leave(transport, "anna")
    items = [{"sku": "anvil", "quantity": 1}]
    order = transport.execute("anna", rpc(CreateOrder), items=items, is_paid=True, is_handed_over=True)
    assert order["status"] == "completed"
    publish_all_accounts(transport)
    report = transport.net.run_operation("anna", rpc(GetTreasuryReport), period=MONTH[:4])
    assert get_member_totals(report, "anna")["fee"] == "10.00 EUR"


async def test_node_countersigns_in_the_background(transport: FakeTransport, net: InMemoryCoop) -> None:
    async def run_once(action: Any) -> None:
        net["cara"].context.write(action)
        raise InterruptedError

    sell_and_leave(transport, "bert")
    host: Any = SimpleNamespace(context=net["cara"].context, run_action=run_once)
    with pytest.raises(InterruptedError):
        await preserve_former_accounts(host)
    assert get_record_keys(net, "cara", countersignatures.RECORD_COPIES)
