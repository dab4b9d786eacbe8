"""How PunchOut takes part in buyer accounts and orders."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.modules.companies.tables import CompanyTable
from coopnode.modules.punchout import notices, service
from coopnode.modules.punchout.tables import PunchOutTable
from coopnode.node.p2p import hooks as p2p_hooks
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import hooks as state_hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import hooks as buyer_hooks
from coopnode.shop.buyers.guests import hooks as guest_hooks
from coopnode.shop.buyers.guests.hooks import Erasure
from coopnode.shop.buyers.hooks import BusinessBuyer
from coopnode.shop.buyers.tables.buyer_users import BuyerUserRow
from coopnode.shop.orders import hooks as order_hooks
from coopnode.shop.orders.hooks import LocalOrder
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderRow


@buyer_hooks.find_business.implement
def find_business(tx: Transaction, context: NodeContext, token: str, user: BuyerUserRow | None) -> BusinessBuyer | None:
    """Return the company from whose procurement system the visitor has come."""
    session = service.find_session(tx, context, token)
    if session is None or (company := tx.table(CompanyTable).get(session.account_id)) is None:
        return None
    return BusinessBuyer(company.account_id, company.customer_id, company.name, transfer_path=service.TRANSFER_PATH)


@guest_hooks.erase_personal_data.implement
def erase_personal_data(tx: Transaction, mailbox: MessageBox, erasure: Erasure) -> dict[str, int]:
    """Delete the data of deleted companies."""
    for account_id in erasure.account_ids:
        tx.table(PunchOutTable).delete_company(account_id)
    return {}


@p2p_hooks.run_maintenance.implement
def run_maintenance(tx: Transaction, mailbox: MessageBox) -> None:
    """Delete the expired sessions."""
    tx.table(PunchOutTable).delete_sessions(mailbox.context.env.now_ms())


@state_hooks.list_obligations.implement
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Count the connected procurement systems, and the orders for which one still expects a notice."""
    obligations = []
    if count := tx.table(PunchOutTable).count_connections():
        obligations.append(Message("Connected procurement systems: {count}", count=count))
    if count := tx.table(PunchOutTable).count_open_orders():
        obligations.append(Message("Open orders: {number}", number=count))
    return obligations


@order_hooks.order_changed.implement
def order_changed(tx: Transaction, local: LocalOrder, row: OrderRow, previous: OrderRow | None) -> None:
    """Keep the procurement system informed."""
    if row.side == GUEST_SIDE and row.cart_id is not None:
        notices.queue_notices(local.mailbox.tx, local.mailbox.context, local.thread_id, local.order, row.cart_id)
