"""How requests for quotation take part in orders and the dashboard."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import Message, _
from coopnode.common.permissions import Permission
from coopnode.modules.rfqs import company_requests, operations, postings, responses, service
from coopnode.modules.rfqs.rpc_schemas import ListRfqQuotes, ListRfqResponses
from coopnode.modules.rfqs.tables import SentRfqTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state import hooks as state_hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.orders import hooks as order_hooks
from coopnode.shop.orders.hooks import LocalOrder
from coopnode.shop.orders.tables.offers import OfferTable
from coopnode.shop.orders.tables.orders import GUEST_SIDE, OrderRow


@state_hooks.list_obligations.implement
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Count the open requests that were posted or sent from here, and those that await this member's quote."""
    if context.coop is None:
        return []
    posted = postings.iter_member_rfqs(tx, CatalogReader(tx, context), context.member_id, context.env.now_ms())
    count = len(list(posted)) + len(operations.list_quotes(tx, context, ListRfqQuotes()).received)
    count += sum(len(tx.table(SentRfqTable).list_threads(status.value)) for status in service.OPEN_STATUSES)
    return [Message("Open requests: {number}", number=count)] if count else []


@order_hooks.order_changed.implement
def order_changed(tx: Transaction, local: LocalOrder, row: OrderRow, previous: OrderRow | None) -> None:
    """Tell a company's user of a seller's answer."""
    if row.side == GUEST_SIDE and row.cart_id is not None:
        company_requests.notify_requester(tx, local, previous.notified_count if previous else 0)


@state_hooks.list_tasks.implement
def list_tasks(tx: Transaction, context: NodeContext) -> Iterator[state_hooks.MemberTask]:
    """Count the responses that the member has yet to take up. Requests to quote are among the orders."""
    received = responses.list_rfq_responses(tx, context, ListRfqResponses()).received
    count = sum(response.room is None and response.is_rfq_open for response in received)
    yield state_hooks.MemberTask(_("Responses to your requests"), count, "/admin/rfqs", "purchasing:read")


@state_hooks.revoke_user_secrets.implement
def revoke_user_secrets(tx: Transaction, context: NodeContext, username: str, lost: frozenset[Permission]) -> None:
    """End the quotes of a user who may no longer make any. Their orders stay."""
    if Permission.CUSTOMER_PRICES_WRITE in lost:
        for offer in tx.table(OfferTable).list_by_author(username):
            if offer.request_thread is not None:
                tx.table(OfferTable).set_expiry(offer.offer_id, 0)
