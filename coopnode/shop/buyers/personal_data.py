"""Export and deletion of a buyer account (GDPR, articles 15, 17 and 20)."""

from __future__ import annotations

from contextlib import suppress

import msgspec
from msgspec import Struct

from coopnode.common.email_addresses import parse_email
from coopnode.common.errors import NotFoundError, truncate_input
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.buyers import hooks, order_history, saved_details
from coopnode.shop.buyers.guests import hooks as guest_hooks
from coopnode.shop.buyers.guests import retention
from coopnode.shop.buyers.guests.hooks import Erasure
from coopnode.shop.buyers.guests.rpc_schemas import ErasedGuestData, EraseGuestData
from coopnode.shop.buyers.tables.buyer_users import BuyerUserRow, BuyerUserTable
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import CheckoutOrderView
from coopnode.shop.moderation import reports
from coopnode.shop.moderation.tables import ListingReportTable
from coopnode.shop.orders import loading
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable

_CLOSED_STATUSES = (OrderStatus.RECEIVED, OrderStatus.COMPLETED, OrderStatus.REJECTED, OrderStatus.CANCELED)
_SETTLED_PAYMENT_STATUSES = ("", "paid", "refunded")


class AccountExport(Struct):
    """All that is stored about a buyer, without credentials and order links."""

    email: str
    name: str
    phone: str
    created_at_ms: int
    last_sign_in_ms: int
    passkey_labels: list[str]
    addresses: list[PostalAddress]
    orders: list[CheckoutOrderView]


def export_account(tx: Transaction, context: NodeContext, user: BuyerUserRow) -> dict[str, object]:
    """Return a user's data: the fields of `AccountExport`, and those of the modules."""
    catalog = CatalogReader(tx, context)
    orders = []
    for token in order_history.list_access_tokens(tx, context, user.account_id):
        with suppress(NotFoundError):
            orders += checkout.build_checkout_views(tx, context, catalog, token, guests_only=True)
    export = AccountExport(
        user.email,
        user.name,
        user.phone,
        user.created_at_ms,
        user.last_sign_in_ms,
        [passkey.label for passkey in tx.table(BuyerUserTable).list_passkeys(user.user_id)],
        list(saved_details.list_addresses(tx, user.account_id).values()),
        orders,
    )
    parts = msgspec.structs.asdict(export), *hooks.export_personal_data.run_installed(tx, context, user)
    return {name: value for part in parts for name, value in part.items()}


def delete_account(tx: Transaction, context: NodeContext, user_id: int) -> list[str]:
    """Delete a user's personal account and erase its finished checkouts. Return the access tokens of the others.

    A checkout with goods or money outstanding is neither canceled nor hidden. It continues as a guest's. A company's
    user leaves the company, which keeps its records. Raises InvalidInputError for its last administrator.
    """
    user = tx.table(BuyerUserTable).get(user_id)
    if user is None:
        return []
    account_id = user.account_id
    mailbox = MessageBox(tx, context)
    open_tokens = []
    for token in order_history.list_access_tokens(tx, context, account_id):
        rows = tx.table(OrderTable).list_by_cart(checkout.hash_access_token(token))
        is_closed = all(is_finished(row) and not _has_open_claim(tx, row) for row in rows)
        if is_closed and not checkout.is_refundable(tx, context, rows):
            checkout.erase_checkout(mailbox, rows)
        else:
            open_tokens.append(token)
    retention.erase_records(mailbox, Erasure([account_id], email=user.email))
    return open_tokens


def _has_open_claim(tx: Transaction, row: OrderRow) -> bool:
    """Return whether the seller has yet to settle a return or a complaint."""
    order = load_order(tx, row.thread_id)
    return bool(order.dispute) or any(line.returning for line in order.lines)


def is_finished(order: OrderRow) -> bool:
    """Return whether neither goods nor money are outstanding."""
    return order.status in _CLOSED_STATUSES and order.payment_status in _SETTLED_PAYMENT_STATUSES


def erase_guest_by_email(tx: Transaction, context: NodeContext, request: EraseGuestData) -> ErasedGuestData:
    """Erase the account, checkouts, rooms and reports with this address. Raises NotFoundError if none."""
    email = parse_email(request.email).casefold()
    mailbox = MessageBox(tx, context)
    checkouts = [
        orders
        for orders in map(
            tx.table(OrderTable).list_by_cart, tx.table(OrderTable).list_guest_checkout_ids() if email else ()
        )
        if not guest_hooks.find_business_checkout.run_until_result(tx, orders[0].cart_id)
        and any(loading.load_guest_contact(tx, context, row.thread_id)[0].email.casefold() == email for row in orders)
    ]
    report_ids = [
        report_id for report_id, address in tx.table(ListingReportTable).list_emails() if address.casefold() == email
    ]
    address = parse_email(request.email).lower()
    user = tx.table(BuyerUserTable).find(address)
    erasure = Erasure([user.account_id] if user else [], email=address, includes_guest_data=True)
    counts = retention.erase_records(mailbox, erasure)
    if not (user or checkouts or report_ids or counts):
        raise NotFoundError("No guest of this site has the address '{email}'.", email=truncate_input(request.email))
    for orders in checkouts:
        checkout.erase_checkout(mailbox, orders)
    for report_id in report_ids:
        reports.erase_report(tx, report_id)
    return ErasedGuestData(len(checkouts), counts["rooms"], len(report_ids))


OPERATIONS = (mutation(EraseGuestData, erase_guest_by_email),)
