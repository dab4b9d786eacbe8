"""RPC operations for group buys, shared by the CLI and the admin pages."""

from __future__ import annotations

from typing import Any

from coopnode.catalog import member_names, publication_status
from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import InvalidInputError, NotFoundError, ParseError, truncate_input
from coopnode.common.money import parse_price
from coopnode.common.schemas import Json
from coopnode.common.text import slugify
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.p2p.messaging.mailbox import MessageBox
from coopnode.protocol.orders.events import OrderEventKind, ShippingKind
from coopnode.protocol.orders.group_buys import GroupBuy, GroupBuyStatus
from coopnode.protocol.orders.models import compute_quote_total
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.sales.cart.seller_terms import SellerTerms
from coopnode.sales.group_buys import participation, queries, service
from coopnode.sales.group_buys.queries import GroupBuyEntry
from coopnode.sales.orders import labels as order_labels
from coopnode.sales.orders import operations as order_operations
from coopnode.sales.orders import seller
from coopnode.sales.orders.quotes import compute_quote
from coopnode.sales.orders.views import serialize_money
from coopnode.storage import Transaction

DAY_MS = 24 * 3600 * 1000
MAX_OPEN_DAYS = 180
_CONTACT_FIELDS = ("name", "phone")
"""The contact details that the organizer needs for pickup."""


def open_group_buy(
    tx: Transaction,
    context: NodeContext,
    *,
    member: str,
    sku: str,
    title: str = "",
    days: int = 14,
    least: int = 1,
    pieces: int = 1,
    most: int = 0,
    own: int = 0,
    spare: int = 0,
    price_each: str = "",
    may_leave: bool = False,
    where: str = "",
    text: str = "",
) -> tuple[Json, PostCommit]:
    """Open a group buy for another member's listing. The parameters match the group buy record.

    *price_each* is the maximum price per piece including shipping; "" uses the current price.
    """
    context.require_member()
    mailbox, catalog, roster = MessageBox(tx, context), CatalogReader(tx, context), context.require_membership().roster
    supplier = member_names.resolve_member(
        member,
        [(member_id, catalog.get_member_name(member_id)) for member_id in roster.current],
        "coopnode coop roster",
    )
    if supplier == context.member_id:
        raise InvalidInputError("You cannot open a group buy for your own product. Add price tiers instead.")
    listing = SellerTerms(tx, context, supplier).get_listing(sku) if roster.can_sell(supplier) else None
    if listing is None or "price_minor" not in listing:
        raise NotFoundError("This member has no product '{sku}' with a price.", sku=truncate_input(sku))
    if not 1 <= days <= MAX_OPEN_DAYS:
        raise InvalidInputError("A group buy must stay open for 1 to {limit} days.", limit=MAX_OPEN_DAYS)
    if min(least, pieces) < 1 or min(most, own, spare) < 0 or max(least * pieces, most, own, spare) > _MAX_PIECES:
        raise InvalidInputError("Quantities in a group buy must be between 1 and {limit}.", limit=_MAX_PIECES)
    least = max(least, listing.get("min_quantity", 1))
    if most and most < least * pieces - spare:
        raise InvalidInputError("The maximum quantity is below the minimum needed to buy.")
    destination, customer = service.get_own_delivery_details(mailbox)
    if "address" not in customer:
        raise InvalidInputError("Add a delivery address to your shop profile first.")
    name = " ".join((title or listing["title"]).split())
    group_buy = GroupBuy(
        name,
        supplier,
        sku,
        listing["currency"],
        _get_max_unit_price(tx, context, supplier, sku, least, destination, pieces, price_each),
        least,
        context.env.now_ms() + days * DAY_MS,
        GroupBuyStatus.OPEN,
        own,
        pieces_per_unit=pieces,
        max_pieces=most,
        organizer_pieces=own,
        max_extra_pieces=spare,
        allows_withdrawal=may_leave,
        pickup_location=where.strip() or customer["address"],
        text=text.strip(),
    )
    key = slugify(name, context.env.random_bytes(2).hex())
    queries.publish_group_buy(mailbox, key, group_buy)
    return _serialize_group_buy(
        tx, context, GroupBuyEntry(context.member_id, key, group_buy), catalog
    ) | publication_status.legacy_publication_status(tx, context), mailbox.post_commit


def list_group_buys(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """List all members' group buys: open ones first, by closing time."""
    catalog = CatalogReader(tx, context)
    entries = sorted(
        queries.list_known_group_buys(tx, context),
        key=lambda entry: (
            _STATE_ORDER.index(entry.group_buy.status),
            entry.group_buy.closes_ms,
            entry.organizer,
            entry.key,
        ),
    )
    return {"pools": [_serialize_group_buy(tx, context, entry, catalog) for entry in entries]}, PostCommit()


def show_group_buy(tx: Transaction, context: NodeContext, *, pool: str) -> tuple[Json, PostCommit]:
    """Return a group buy by key or key prefix. The organizer also sees the participants."""
    catalog, entry = CatalogReader(tx, context), find_group_buy(tx, context, pool)
    result = _serialize_group_buy(tx, context, entry, catalog)
    if entry.organizer == context.member_id:
        mailbox = MessageBox(tx, context)
        result["shares"] = [
            {
                "thread": row.thread_id.hex(),
                "member": row.member_id.hex(),
                "member_name": catalog.get_member_name(row.member_id),
                "pieces": service.get_share_pieces(order_operations.load_order(mailbox, row.thread_id)),
                "status": row.status,
                "total": serialize_money(row.total_minor, row.currency),
            }
            for row in tx.orders.list_group_buy_shares(entry.checkout_id)
        ]
    return result, PostCommit()


def join_group_buy(tx: Transaction, context: NodeContext, *, pool: str, pieces: int) -> tuple[Json, PostCommit]:
    """Commit to a share of another member's group buy, up to its maximum unit price."""
    context.require_member()
    mailbox, entry = MessageBox(tx, context), find_group_buy(tx, context, pool)
    _, customer = service.get_own_delivery_details(mailbox)
    participation.request_share(
        mailbox, entry, pieces, {name: customer[name] for name in _CONTACT_FIELDS if name in customer}
    )
    return _serialize_group_buy(tx, context, entry, CatalogReader(tx, context)), mailbox.post_commit


def leave_group_buy(tx: Transaction, context: NodeContext, *, pool: str) -> tuple[Json, PostCommit]:
    """Withdraw this member's share, if the group buy allows it."""
    mailbox, entry = MessageBox(tx, context), find_group_buy(tx, context, pool, include_inactive=True)
    share = participation.find_own_share(tx, entry)
    if share is None or entry.organizer == context.member_id:
        raise NotFoundError("You have no share in this group buy.")
    order_operations.send_order_event(mailbox, share.thread_id, OrderSide.BUYER, OrderEventKind.CANCEL, {})
    return _serialize_group_buy(tx, context, entry, CatalogReader(tx, context)), mailbox.post_commit


def close_group_buy(tx: Transaction, context: NodeContext, *, pool: str, off: bool = False) -> tuple[Json, PostCommit]:
    """Close an own group buy early and order, or with *off*, cancel it before it is bought."""
    mailbox, entry = MessageBox(tx, context), find_group_buy(tx, context, pool)
    if entry.organizer != context.member_id:
        raise InvalidInputError("Only the organizer can close a group buy.")
    seller.require_synced(context)
    if off and entry.group_buy.status in (GroupBuyStatus.OPEN, GroupBuyStatus.BUYING):
        service.cancel_group_buy(mailbox, entry.key, entry.group_buy, "by_organizer")
    elif not off and entry.group_buy.status is GroupBuyStatus.OPEN:
        if entry.group_buy.missing_pieces:  # closing would cancel it, which is not what the user asked for
            raise InvalidInputError(
                "The minimum has not been reached. Units still needed: {missing_pieces}.",
                missing_pieces=entry.group_buy.missing_pieces,
            )
        service.close_and_purchase(mailbox, entry.key, entry.group_buy)
    else:
        raise InvalidInputError("This group buy is already closed.")
    updated = queries.get_own_group_buy(tx, context, entry.key) or entry.group_buy
    return _serialize_group_buy(
        tx, context, GroupBuyEntry(entry.organizer, entry.key, updated), CatalogReader(tx, context)
    ), mailbox.post_commit


def find_group_buy(
    tx: Transaction, context: NodeContext, text: str, *, include_inactive: bool = False
) -> GroupBuyEntry:
    """Find a group buy by key or key prefix. Raises NotFoundError or InvalidInputError."""
    needle, entries = (
        text.strip().casefold(),
        queries.list_known_group_buys(tx, context, include_inactive=include_inactive),
    )
    matches = [entry for entry in entries if entry.key == needle] or [
        entry for entry in entries if needle and entry.key.startswith(needle)
    ]
    if not matches:
        raise NotFoundError(
            "Group buy '{text}' does not exist. Run `coopnode group-buy list` to see all.", text=truncate_input(text)
        )
    if len(matches) > 1:
        raise InvalidInputError(
            "Several group buys start with '{text}'. Enter more characters.", text=truncate_input(text)
        )
    return matches[0]


_MAX_PIECES = service.MAX_GROUP_BUY_PIECES
_STATE_ORDER = tuple(GroupBuyStatus)


def _get_max_unit_price(
    tx: Transaction,
    context: NodeContext,
    supplier: bytes,
    sku: str,
    quantity: int,
    destination: Json,
    pieces: int,
    price_each: str,
) -> int:
    """Return the maximum price per piece: as entered, or the price at the minimum quantity."""
    terms = SellerTerms(tx, context, supplier)
    draft = compute_quote(
        terms, {"items": [[sku, quantity]], **destination}, lambda _: None, terms.get_discount_buyer(context.member_id)
    )
    if price_each.strip():
        try:
            return parse_price(price_each, draft.currency)
        except ParseError as error:
            raise InvalidInputError("{reason:sentence}", reason=error) from error
    quote_body: dict[str, Any] = {"lines": draft.lines, "shipping_methods": draft.shipping_methods}
    method_index = min(
        range(len(draft.shipping_methods)),
        key=lambda index: draft.shipping_methods[index]["kind"] == ShippingKind.PICKUP,
    )
    return -(-compute_quote_total(quote_body, method_index).total_minor // (quantity * pieces))


def _serialize_group_buy(tx: Transaction, context: NodeContext, entry: GroupBuyEntry, catalog: CatalogReader) -> Json:
    group_buy, share = entry.group_buy, None
    if entry.organizer != context.member_id:
        share = participation.find_own_share(tx, entry)
    return {
        "pool": entry.key,
        "title": group_buy.title,
        "organiser": entry.organizer.hex(),
        "organiser_name": catalog.get_member_name(entry.organizer),
        "is_mine": entry.organizer == context.member_id,
        "owner": group_buy.seller.hex(),
        "owner_name": catalog.get_member_name(group_buy.seller),
        "sku": group_buy.sku,
        "state": group_buy.status.value,
        "why": group_buy.cancel_reason,
        "said": order_labels.describe_group_buy(group_buy, catalog.get_member_name(group_buy.seller)),
        "taken": group_buy.claimed_pieces,
        "missing": group_buy.missing_pieces,
        "pieces": group_buy.pieces_per_unit,
        "min_quantity": group_buy.min_quantity,
        "most": group_buy.max_pieces or None,
        "members": len(group_buy.shares),
        "max_each": serialize_money(group_buy.max_piece_price_minor, group_buy.currency),
        "closes_ms": group_buy.closes_ms,
        "may_leave": group_buy.allows_withdrawal,
        "where": group_buy.pickup_location,
        "text": group_buy.text,
        "share": None
        if share is None
        else {
            "order": share.thread_id.hex(),
            "pieces": service.get_share_pieces(order_operations.load_order(MessageBox(tx, context), share.thread_id)),
            "status": share.status,
            "is_in": queries.derive_share_mark(share.thread_id) in group_buy.shares,
            "total": serialize_money(share.total_minor, share.currency),
        },
    }


OPERATIONS = (
    LegacyOperation("group_buy.open", open_group_buy),
    LegacyOperation("group_buy.list", list_group_buys, is_read_only=True),
    LegacyOperation("group_buy.show", show_group_buy, is_read_only=True),
    LegacyOperation("group_buy.join", join_group_buy),
    LegacyOperation("group_buy.leave", leave_group_buy),
    LegacyOperation("group_buy.close", close_group_buy),
)
