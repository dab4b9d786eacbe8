"""An account's orders. The account holds each checkout's access token, so its pages are the guest's order pages."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers import saved_details
from coopnode.shop.buyers.tables.buyer_accounts import BuyerAccountTable
from coopnode.shop.buyers.tables.buyer_users import BuyerUserRow, BuyerUserTable
from coopnode.shop.cart import checkout
from coopnode.shop.notifications.tables.email_subscriptions import EmailConsent, EmailSubscriptionTable
from coopnode.shop.orders import loading
from coopnode.shop.orders import notifications as order_notifications
from coopnode.shop.orders.rpc_schemas import CustomerDetails


def add_checkouts(
    tx: Transaction, context: NodeContext, user: BuyerUserRow, access_tokens: Iterable[str], *, only_own: bool = False
) -> list[str]:
    """Add guest checkouts to a user's account, and return the tokens of those that were left out.

    With *only_own*, those with another email address are left out, because a browser can be shared. Tokens of erased
    checkouts are dropped.
    """
    left_out: list[str] = []
    if tx.table(BuyerUserTable).get(user.user_id) is None:  # deleted since the request began
        return list(access_tokens)
    for token in access_tokens:
        try:
            orders = checkout.list_checkout_orders(tx, context, token, guests_only=True)
        except NotFoundError:
            continue
        first = orders[0]
        customer, _language = loading.load_guest_contact(tx, context, first.thread_id)
        is_own = customer.email.lower() == user.email
        if only_own and not is_own:
            left_out.append(token)
            continue
        checkout_id = checkout.hash_access_token(token)
        order_notifications.save_access_token(tx, context, checkout_id, token)
        tx.table(BuyerAccountTable).add_checkout(user.account_id, checkout_id, first.created_at_ms)
        if is_own:
            for order in orders:  # only those that are shipped have the address
                user = _complete_account(tx, user, loading.load_guest_contact(tx, context, order.thread_id)[0])
            # Signing in has confirmed it.
            if tx.table(EmailSubscriptionTable).get_consent(checkout_id) is EmailConsent.PENDING:
                tx.table(EmailSubscriptionTable).set_consent(checkout_id, EmailConsent.CONFIRMED)
                order_notifications.review_confirmed_checkout(tx, checkout_id)
    return left_out


def list_access_tokens(tx: Transaction, context: NodeContext, account_id: int, page: slice = slice(None)) -> list[str]:
    """Return the access tokens of an account's checkouts, newest first."""
    checkout_ids = tx.table(BuyerAccountTable).list_checkouts(account_id)[page]
    tokens = (order_notifications.get_access_token(tx, context, checkout_id) for checkout_id in checkout_ids)
    return [token for token in tokens if token]


def _complete_account(tx: Transaction, user: BuyerUserRow, customer: CustomerDetails) -> BuyerUserRow:
    """Fill in an account's missing name and address from an order, so that the buyer types them only once."""
    if not user.name:
        user = replace(user, name=customer.name, phone=user.phone or customer.phone)
        tx.table(BuyerUserTable).save(user)
    if customer.shipping_address is not None and not saved_details.list_addresses(tx, user.account_id):
        with suppress(InvalidInputError):
            saved_details.save_address(tx, user.account_id, customer.shipping_address)
    return user
