"""Export and deletion of a buyer account (GDPR, articles 15, 17 and 20)."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace

from msgspec import Struct

from coopnode.accounts.buyers import order_history, saved_details
from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NotFoundError
from coopnode.core.context import NodeContext
from coopnode.modules.companies import users as company_users
from coopnode.modules.companies.company_users import leave_companies
from coopnode.modules.companies.tables import CompanyTable
from coopnode.modules.shopping import models as shopping_models
from coopnode.modules.standing_orders.operations import list_standing_orders
from coopnode.modules.standing_orders.rpc_schemas import ListStandingOrders, StandingOrderView
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.sales.cart import checkout
from coopnode.sales.cart.checkout import CheckoutOrderView
from coopnode.sales.schemas import PostalAddress
from coopnode.storage import Transaction
from coopnode.storage.tables.buyer_users import BuyerUserRow
from coopnode.storage.tables.orders import OrderRow

_CLOSED_STATUSES = (OrderStatus.RECEIVED, OrderStatus.COMPLETED, OrderStatus.REJECTED, OrderStatus.CANCELED)
_SETTLED_PAYMENT_STATUSES = ("", "paid", "refunded")


class CompanyMembershipExport(Struct):
    """What a company account stores about one of its users. The orders themselves are the company's."""

    name: str
    roles: list[str]
    order_limit_minor: int | None
    monthly_limit_minor: int | None
    requested: list[str]
    """Purchase order numbers, as is `decided`."""
    decided: list[str]


class AccountExport(Struct):
    """All that is stored about a buyer, without credentials and order links."""

    email: str
    name: str
    phone: str
    created_at_ms: int
    last_sign_in_ms: int
    passkey_labels: list[str]
    addresses: list[PostalAddress]
    shopping_lists: dict[str, str]
    """The text of each list, by name."""
    orders: list[CheckoutOrderView]
    company: CompanyMembershipExport | None
    standing_orders: list[StandingOrderView]


def export_account(tx: Transaction, context: NodeContext, user: BuyerUserRow) -> AccountExport:
    """Return a user's data."""
    catalog, orders, company = CatalogReader(tx, context), [], None
    if (access := company_users.find_access(tx, user.user_id)) is not None:
        user = replace(user, account_id=access.user.personal_account_id or 0)
        purchases = tx.table(CompanyTable).list_purchases(access.company.account_id)
        company = CompanyMembershipExport(
            access.company.name,
            [str(role.name).lower() for role in access.user.roles],
            access.user.order_limit_minor,
            access.user.monthly_limit_minor,
            [row.purchase_order_number for row in purchases if row.requester == user.email],
            [row.purchase_order_number for row in purchases if row.decided_by == user.email],
        )
    for token in order_history.list_access_tokens(tx, context, user.account_id):
        with suppress(NotFoundError):
            orders += checkout.build_checkout_views(tx, context, catalog, token, guests_only=True)
    lists = tx.buyer_accounts.list_lists(user.account_id)
    return AccountExport(
        user.email,
        user.name,
        user.phone,
        user.created_at_ms,
        user.last_sign_in_ms,
        [passkey.label for passkey in tx.buyer_users.list_passkeys(user.user_id)],
        list(saved_details.list_addresses(tx, user.account_id).values()),
        {row.name: shopping_models.decode_list_link(row.encoded).text for row in lists},
        orders,
        company,
        list_standing_orders(tx, context, ListStandingOrders(), user.user_id).standing_orders,
    )


def delete_account(tx: Transaction, context: NodeContext, user_id: int) -> list[str]:
    """Delete a user's personal account and erase its finished checkouts. Return the access tokens of the others.

    A checkout with goods or money outstanding is neither canceled nor hidden. It continues as a guest's. A company's
    user leaves the company, which keeps its records. Raises InvalidInputError for its last administrator.
    """
    user = tx.buyer_users.get(user_id)
    if user is None or (user := leave_companies(tx, context, user.email)) is None:
        return []
    account_id = user.account_id
    mailbox, open_tokens = MessageBox(tx, context), []
    for token in order_history.list_access_tokens(tx, context, account_id):
        rows = tx.orders.list_by_cart(checkout.hash_access_token(token))
        if all(map(_is_finished, rows)):
            checkout.erase_checkout(mailbox, rows)
        else:
            open_tokens.append(token)
    tx.buyer_users.delete_account(account_id)
    return open_tokens


def _is_finished(order: OrderRow) -> bool:
    return order.status in _CLOSED_STATUSES and order.payment_status in _SETTLED_PAYMENT_STATUSES
