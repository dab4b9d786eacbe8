"""Erasure and retention of buyers' requests. Every shop runs this, so it imports little until it finds any."""

from __future__ import annotations

from coopnode.modules.rfqs.tables import SentRfqTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.buyers.guests import hooks as guest_hooks
from coopnode.shop.buyers.guests.hooks import BuyerRecords, Erasure
from coopnode.shop.orders.tables.orders import OrderTable


@guest_hooks.erase_personal_data.implement
def erase_personal_data(tx: Transaction, mailbox: MessageBox, erasure: Erasure) -> dict[str, int]:
    """Cancel a deleted company's requests, and forget those whose orders are deleted."""
    table = tx.table(SentRfqTable)
    for account_id in erasure.account_ids:
        if quotes := [
            row for rfq_id in table.list_ids(account_id) for row in tx.table(OrderTable).list_by_cart(rfq_id)
        ]:
            from coopnode.modules.companies.transfer import abandon_orders

            abandon_orders(mailbox, quotes, quotes)
    table.delete(erasure.account_ids, erasure.order_ids)
    return {}


@guest_hooks.list_retained_records.implement
def list_retained_records(tx: Transaction) -> BuyerRecords:
    """Keep the open quotes, which may be valid for longer than a guest's order is stored."""
    return BuyerRecords(order_ids=tx.table(SentRfqTable).list_threads(OrderStatus.QUOTED.value))
