"""The accounts, payment pages and instructions that buyers are given, which a recovery pauses.

See `node.state.destinations`.
The shop goes on selling with the same methods, but without their details. Buyers get those in
a comment once they are confirmed. If the owner removes them instead, buyers who already have them are warned.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial

import msgspec
from msgspec.structs import replace

from coopnode.common.i18n import Message
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state import destinations, suspect_threads
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.invoices import bank_details, signed_accounts
from coopnode.shop.invoices import settings as invoice_settings
from coopnode.shop.invoices.bank_accounts import ACCOUNT_FIELDS, AccountNumbers, identify_account
from coopnode.shop.invoices.settings import ACCOUNT_DETAIL, get_detail_key
from coopnode.shop.orders import handlers, loading
from coopnode.shop.orders.tables.orders import COLLECTOR_SIDE, OrderFilter, OrderTable
from coopnode.shop.payments import methods, status, views
from coopnode.shop.payments.rpc_schemas import PaymentMethodSettings

_UNPAID_SALES = OrderFilter(OrderSide.SELLER.value, payment_statuses=status.OPEN_STATUSES)
_UNPAID_CARTS = OrderFilter(COLLECTOR_SIDE, payment_statuses=status.OPEN_STATUSES)
_QUOTES = OrderFilter(OrderSide.SELLER.value, statuses=(OrderStatus.QUOTED.value,))


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield the details in the invoice settings and the payment methods. Free text counts: it can name an account."""
    settings = invoice_settings.load_invoice_settings(tx)
    yield _build_account(AccountNumbers.of(settings), settings.account_holder or settings.name)
    yield _build(Message("Note on invoices"), "note", settings.note)
    yield _build(Message("Email address for invoices"), "email", settings.email)
    for method in methods.load_payment_methods(tx):
        yield _build_account(AccountNumbers.of(method), method.account_holder)
        yield _build(Message("Payment page of '{name}'", name=method.name), "url", method.url)
        yield _build(Message("Payment instructions of '{name}'", name=method.name), "text", method.text)


def _build_account(account: AccountNumbers, holder: str) -> Destination:
    detail = ", ".join(filter(None, (bank_details.format_iban(account.iban) or account.to_text(), holder)))
    return replace(_build(Message("Bank account"), ACCOUNT_DETAIL, account.identifier), detail=detail)


def _build(label: Message, field: str, value: str) -> Destination:
    key = get_detail_key(field, value)
    return Destination(key, label, value, partial(_remove, field, key), send_withheld_details)


def _remove(field: str, key: DestinationKey, tx: Transaction, context: NodeContext) -> None:
    """Clear a field of the invoice settings, and remove the payment methods that would name the value."""

    def get_value(source: object) -> str:
        return identify_account(source) if field == ACCOUNT_DETAIL else getattr(source, field, "")

    def is_affected(method: PaymentMethodSettings) -> bool:
        if field == ACCOUNT_DETAIL and method.kind in status.PREPAID_KINDS:  # It may use the settings' account.
            return get_value(signed_accounts.read_account(methods.build_offer(tx, context, method))) == key.value
        return get_value(method) == key.value

    def is_signed(order: OrderState) -> bool:
        if field == ACCOUNT_DETAIL:
            return key.value in map(identify_account, views.list_signed_accounts(order))
        quoted = (order.quote or {}).get("payment_methods", ())
        return any(signed_accounts.remove_fallback(method).get(field) == key.value for method in quoted)

    methods.remove_payment_methods(tx, context, is_affected)
    settings = invoice_settings.load_invoice_settings(tx)
    if get_value(settings) == key.value:
        cleared = dict.fromkeys((*ACCOUNT_FIELDS, "account_holder") if field == ACCOUNT_DETAIL else (field,), "")
        tx.meta.set(invoice_settings.SETTINGS_KEY, msgspec.json.encode(replace(settings, **cleared)))
    warn_buyers(tx, context, is_signed)


def warn_buyers(tx: Transaction, context: NodeContext, is_affected: Callable[[OrderState], bool]) -> None:
    """Mark the open sales that name removed payment details as suspect, so that their buyers are told not to pay."""
    mailbox = MessageBox(tx, context)
    for thread_id in _list_open_sales(tx, is_affected):
        suspect_threads.mark(tx, thread_id)
        handlers.handle_order_thread(mailbox, thread_id)


def send_withheld_details(tx: Transaction, context: NodeContext) -> None:
    """Have the buyers who ordered while payment details were paused told how to pay; see `withheld_details`."""
    mailbox = MessageBox(tx, context)
    for thread_id in _list_open_sales(tx, methods.is_withheld):
        handlers.handle_order_thread(mailbox, thread_id)


def _list_open_sales(tx: Transaction, is_selected: Callable[[OrderState], bool]) -> list[bytes]:
    """Return the IDs of the selected sales among those that may still be paid, quotes included."""
    orders = tx.table(OrderTable)
    rows = (row for kind in (_UNPAID_SALES, _UNPAID_CARTS, _QUOTES) for row in orders.search(kind, orders.count(kind)))
    states = {row.thread_id: loading.reduce_thread(load_thread(tx, row.thread_id)) for row in rows}
    return [thread_id for thread_id, order in states.items() if order is not None and is_selected(order)]
