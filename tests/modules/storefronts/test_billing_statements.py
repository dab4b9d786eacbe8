"""Commissions in the monthly statements of central billing."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import NotFoundError
from coopnode.modules.storefronts.rpc_schemas import GrantLicense, ListCommissions, MarkCommissionsPaid
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.guests import retention
from coopnode.shop.buyers.guests.hooks import Erasure
from coopnode.shop.orders import buyer_automation
from coopnode.shop.orders.rpc_schemas import SubmitOrderAction
from coopnode.shop.treasury.rpc_schemas import GetStatement, GetTreasuryReport
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.billed_orders import MONTH, get_balances, transport
from tests.shop.treasury.treasury_coop import publish_all_accounts
from tests.support.rpc import rpc

__all__ = ["transport"]


pytestmark = pytest.mark.batch


@pytest.mark.parametrize("by_guest", [False, True])
def test_storefront_commission_appears_on_both_statements(transport: FakeTransport, by_guest: bool) -> None:
    """Anna's flour is sold through bert's storefront, to cara or to a guest on bert's node."""
    net = transport.net
    bert = transport.net["bert"].member_id
    transport.execute("anna", rpc(GrantLicense), commission_bp=1_000)
    via = {"referrer": {"member": bert, "storefront": "corner"}}

    def place_order(tx: Transaction, context: NodeContext) -> Any:
        box = MessageBox(tx, context)
        agreed = buyer_automation.PriceLimit(10_000, "EUR")
        seat = buyer_automation.GUEST_SEAT if by_guest else buyer_automation.MEMBER_SEAT
        thread_id = buyer_automation.request_quote(
            box, net["anna"].member_id, [("flour", 2)], via, {}, bytes(16), seat=seat, price_limit=agreed
        )
        return thread_id.hex()

    order = transport.execute("bert" if by_guest else "cara", place_order)
    transport.execute("anna", rpc(SubmitOrderAction), order=order, side="seller", action="shipment")
    transport.execute("anna", rpc(SubmitOrderAction), order=order, side="seller", action="complete")
    if by_guest:  # whose data is erased before they pay
        erasure = Erasure(order_ids=[bytes.fromhex(order)])
        transport.execute("bert", lambda tx, context: retention.erase_records(MessageBox(tx, context), erasure))
        transport.execute("anna", rpc(SubmitOrderAction), order=order, side="seller", action="confirm_payment")
    publish_all_accounts(transport)
    bought = 0 if by_guest else 2_140
    balances_by_member = get_balances(transport)
    assert balances_by_member == {"anna": bought - 200 - 40, "bert": 200, **({} if by_guest else {"cara": -bought})}
    assert not net.run_operation("cara", rpc(GetStatement), period=MONTH)["discrepancies"]
    (owed,) = net.run_operation("anna", rpc(ListCommissions))["owed"]
    assert (owed["due"]["minor"], owed["on_statement"]["minor"], owed["outstanding"]["minor"]) == (200, 200, 0)
    with pytest.raises(NotFoundError, match="No commission is due"):
        net.run_operation("anna", rpc(MarkCommissionsPaid), member="bert", owed=True)
    assert net.run_operation("cara", rpc(GetTreasuryReport))["discrepancies"] == []
    (earned,) = net.run_operation("bert", rpc(ListCommissions))["earned"]
    assert earned["due"]["minor"] == 200
    if by_guest:
        transport.execute("bert", lambda tx, context: retention.erase_records(MessageBox(tx, context), erasure))
        for action, data in (("receive_return", {"lines": [[0, 2]]}), ("refund", {})):
            transport.execute("anna", rpc(SubmitOrderAction), order=order, side="seller", action=action, data=data)
        publish_all_accounts(transport)
        assert not any(get_balances(transport).values())
        assert not any(row["due"]["minor"] for row in net.run_operation("bert", rpc(ListCommissions))["earned"])
        assert net.run_operation("cara", rpc(GetTreasuryReport))["discrepancies"] == []
