"""RPC operations on a seller's guest limits."""

from __future__ import annotations

import msgspec
from msgspec.structs import asdict, replace

from coopnode.common.email_addresses import normalize_email
from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.governance.proposal_builder import resolve_member
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers import hooks as buyer_hooks
from coopnode.shop.buyers.guests import blocklist, limits
from coopnode.shop.buyers.guests.rpc_schemas import (
    BlockBuyer,
    BlockedBuyer,
    GetGuestSettings,
    GuestSettingsView,
    SetGuestLimits,
)
from coopnode.shop.orders import customer_accounts
from coopnode.shop.orders.operations import find_order, load_order
from coopnode.shop.orders.tables.orders import OrderFilter, OrderTable

MAX_DAYS = 365
PENDING_STATUSES = (OrderStatus.REQUESTED.value, OrderStatus.QUOTED.value, OrderStatus.ORDERED.value)
OPEN_STATUSES = (OrderStatus.ORDERED.value, OrderStatus.ACCEPTED.value, OrderStatus.SHIPPED.value)


def get_guest_settings(tx: Transaction, _context: NodeContext, _: GetGuestSettings) -> GuestSettingsView:
    """Return this seller's guest limits and blocked buyers."""
    return GuestSettingsView(limits.load_limits(tx), list(blocklist.load_blocked(tx).values()))


def set_guest_limits(tx: Transaction, context: NodeContext, request: SetGuestLimits) -> GuestSettingsView:
    """Change the limits, also for open orders. Raises InvalidInputError."""
    changes = {name: value for name, value in asdict(request).items() if value is not None}
    updated = replace(limits.load_limits(tx), **changes)
    for name, percent in (("stock_percent", updated.stock_percent), ("confirmed_percent", updated.confirmed_percent)):
        if not 0 <= percent <= 100:
            raise InvalidInputError("The share must be from 0 to 100 percent, not {value}.", value=percent).for_field(
                name
            )
    for name, days in (("payment_days", updated.payment_days), ("pickup_days", updated.pickup_days)):
        if not 1 <= days <= MAX_DAYS:
            raise InvalidInputError(
                "The period must be from 1 to {limit} days, not {value}.", limit=MAX_DAYS, value=days
            ).for_field(name)
    tx.meta.set(limits.LIMITS_KEY, msgspec.json.encode(updated))
    return _review_orders(tx, context, OPEN_STATUSES)


def block_buyer(tx: Transaction, context: NodeContext, request: BlockBuyer) -> GuestSettingsView:
    """Refuse or admit a buyer. Refusing also rejects their quotes, and their orders that are not accepted yet.

    Raises NotFoundError or InvalidInputError.
    """
    blocked = blocklist.load_blocked(tx)
    text = request.buyer.strip()
    if bool(text) == bool(request.order):
        raise InvalidInputError("Name either a buyer or one of their orders.")
    entries = _identify_by_order(tx, context, request) if request.order else [_find_buyer(tx, context, text)]
    for entry in entries:
        if not request.is_blocked:
            blocked.pop(entry.id, None)
        else:
            blocked[entry.id] = replace(entry, kind="site") if request.site_only and entry.kind == "member" else entry
    blocklist.save_blocked(tx, blocked)
    return _review_orders(tx, context, PENDING_STATUSES)


def _identify_by_order(tx: Transaction, context: NodeContext, request: BlockBuyer) -> list[BlockedBuyer]:
    row = find_order(tx, request.order, OrderSide.SELLER)
    if request.site_only or not row.for_guest:
        return [_find_buyer(tx, context, row.member_id.hex())]
    if entries := blocklist.identify_guest(tx, context, load_order(tx, row.thread_id)):
        return entries
    raise InvalidInputError(
        "This order has no email address or phone number. You can block the site that it came from."
    )


def _find_buyer(tx: Transaction, context: NodeContext, text: str) -> BlockedBuyer:
    catalog = CatalogReader(tx, context)
    known = blocklist.load_blocked(tx)
    companies = {
        key: name for names in buyer_hooks.list_business_names.run_installed(tx) for key, name in names.items()
    }
    companies |= customer_accounts.get_accounts(tx).list_names(context.member_id)
    known |= {key.hex(): BlockedBuyer(key.hex(), "company", name) for key, name in companies.items()}
    for member_id in context.require_state().members:
        known[member_id.hex()] = BlockedBuyer(member_id.hex(), "member", catalog.get_member_name(member_id))
    # A company chooses its own name, which therefore must not stand in for an ID or an address.
    if text in known:
        return known[text]
    if "…" not in text and (address := normalize_email(text)):
        return blocklist.identify_email(address)
    matches = [entry for entry in known.values() if entry.name.casefold() == text.casefold()]
    if len(matches) > 1:
        ids = ", ".join(f"{entry.id} ({entry.kind})" for entry in matches[-5:])
        raise InvalidInputError(
            "Several customers match '{name}'. Use an ID: {ids}.", name=truncate_input(text), ids=ids
        )
    return matches[0] if matches else known[resolve_member(tx, context, text).hex()]


def _review_orders(tx: Transaction, context: NodeContext, statuses: tuple[str, ...]) -> GuestSettingsView:
    """Have the sales with these statuses handled again under the new settings, and return those."""
    open_orders = OrderFilter(OrderSide.SELLER.value, statuses=statuses)
    mailbox = MessageBox(tx, context)
    for row in tx.table(OrderTable).search(open_orders, tx.table(OrderTable).count(open_orders)):
        tx.messages.set_timer(row.thread_id, ORDER_MESSAGE_KIND, 0)
    mailbox.run_timers()
    return get_guest_settings(tx, context, GetGuestSettings())


OPERATIONS = (
    query(GetGuestSettings, get_guest_settings),
    mutation(SetGuestLimits, set_guest_limits),
    mutation(BlockBuyer, block_buyer),
)
