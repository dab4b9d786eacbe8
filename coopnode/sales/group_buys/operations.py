"""RPC operations for group buys, shared by the CLI and the admin pages."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from coopnode.catalog.publication_status import get_publication_status
from coopnode.catalog.queries import CatalogReader
from coopnode.catalog.rpc_schemas import NamedMember
from coopnode.catalog.schemas import PriceSchema
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.money import parse_price_input
from coopnode.common.text import slugify
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import mutation, query
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.events import OrderEventKind, ShippingKind
from coopnode.protocol.orders.group_buys import GroupBuy, GroupBuyStatus
from coopnode.protocol.orders.models import compute_quote_total
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.sales.cart.pricing_inputs import SellerTerms
from coopnode.sales.group_buys import labels, participation, queries, service
from coopnode.sales.group_buys.queries import GroupBuyEntry
from coopnode.sales.group_buys.rpc_schemas import (
    CancelGroupBuy,
    CloseGroupBuy,
    CreatedGroupBuy,
    CreateGroupBuy,
    GetGroupBuy,
    GroupBuyList,
    GroupBuyShareView,
    GroupBuyView,
    JoinGroupBuy,
    LeaveGroupBuy,
    ListGroupBuys,
)
from coopnode.sales.orders import customers, seller_automation
from coopnode.sales.orders import operations as order_operations
from coopnode.sales.orders.quotes import QuoteDraft, compute_quote
from coopnode.sales.storefronts.sections import resolve_member
from coopnode.storage import Transaction
from coopnode.storage.tables.orders import OrderRow

DAY_MS = 24 * 3600 * 1000
MAX_OPEN_DAYS = 180
_STATUS_ORDER = tuple(GroupBuyStatus)
_CONTACT_FIELDS = ("name", "phone")
"""The contact details that the organizer needs for pickup."""


def create_group_buy(
    tx: Transaction, context: NodeContext, request: CreateGroupBuy
) -> tuple[CreatedGroupBuy, PostCommit]:
    """Start a group buy for another member's listing."""
    context.require_member()
    mailbox, roster = MessageBox(tx, context), context.require_membership().roster
    supplier = resolve_member(tx, context, request.member)
    if supplier == context.member_id:
        raise InvalidInputError("You cannot open a group buy for your own product. Add price tiers instead.")
    terms = SellerTerms(tx, context, supplier)
    listing = terms.get_listing(request.sku) if roster.can_sell(supplier) else None
    if listing is None or "price_minor" not in listing:
        raise NotFoundError("This member has no product '{sku}' with a price.", sku=truncate_input(request.sku))
    _validate_ranges(request)
    min_quantity = max(request.min_quantity, listing.get("min_quantity", 1))
    if 0 < request.max_pieces < min_quantity * request.pieces_per_unit - request.max_extra_pieces:
        raise InvalidInputError("The maximum quantity is below the minimum needed to buy.")
    destination, customer = service.get_own_delivery_details(mailbox)
    address = customers.prepare_customer(mailbox, customer, is_guest=False).shipping_address
    if address is None:
        raise InvalidInputError("Add a delivery address to your shop profile first.")
    draft = compute_quote(
        terms,
        {"items": [[request.sku, min_quantity]], **destination},
        lambda _: None,
        terms.get_discount_buyer(context.member_id),
    )
    group_buy = GroupBuy(
        title=" ".join((request.title or listing["title"]).split()),
        seller=supplier,
        sku=request.sku,
        currency=listing["currency"],
        max_piece_price_minor=parse_price_input(request.max_piece_price, draft.currency)
        if request.max_piece_price.strip()
        else _compute_piece_price(draft, min_quantity * request.pieces_per_unit),
        min_quantity=min_quantity,
        closes_ms=context.env.now_ms() + request.days * DAY_MS,
        status=GroupBuyStatus.OPEN,
        claimed_pieces=request.organizer_pieces,
        pieces_per_unit=request.pieces_per_unit,
        max_pieces=request.max_pieces,
        organizer_pieces=request.organizer_pieces,
        max_extra_pieces=request.max_extra_pieces,
        allows_withdrawal=request.allows_withdrawal,
        pickup_location=request.pickup_location.strip()
        or ", ".join(filter(None, (address.street, f"{address.postcode} {address.city}".strip()))),
        text=request.text.strip(),
    )
    key = slugify(group_buy.title, context.env.random_bytes(2).hex())
    queries.publish_group_buy(mailbox, key, group_buy)
    view = _build_view(mailbox, GroupBuyEntry(context.member_id, key, group_buy), CatalogReader(tx, context))
    return CreatedGroupBuy(get_publication_status(tx, context), view), mailbox.post_commit


def list_group_buys(tx: Transaction, context: NodeContext, request: ListGroupBuys) -> GroupBuyList:
    """List all members' group buys: open ones first, by closing time."""
    mailbox, catalog = MessageBox(tx, context), CatalogReader(tx, context)
    entries = sorted(
        queries.list_known_group_buys(tx, context),
        key=lambda entry: (
            _STATUS_ORDER.index(entry.group_buy.status),
            entry.group_buy.closes_ms,
            entry.organizer,
            entry.key,
        ),
    )
    return GroupBuyList([_build_view(mailbox, entry, catalog) for entry in entries])


def get_group_buy(tx: Transaction, context: NodeContext, request: GetGroupBuy) -> GroupBuyView:
    """Return a group buy. The organizer also sees the participants."""
    mailbox, catalog = MessageBox(tx, context), CatalogReader(tx, context)
    entry = _find_group_buy(tx, context, request.group_buy)
    view = _build_view(mailbox, entry, catalog)
    if view.is_organizer:
        view.shares = [
            _build_share_view(mailbox, entry, row, catalog.get_named_member(row.member_id))
            for row in tx.orders.list_group_buy_shares(entry.checkout_id)
        ]
    return view


def join_group_buy(tx: Transaction, context: NodeContext, request: JoinGroupBuy) -> tuple[GroupBuyView, PostCommit]:
    """Commit to a share of another member's group buy."""
    context.require_member()
    mailbox, entry = MessageBox(tx, context), _find_group_buy(tx, context, request.group_buy)
    _, customer = service.get_own_delivery_details(mailbox)
    contact = {name: customer[name] for name in _CONTACT_FIELDS if name in customer}
    participation.request_share(mailbox, entry, request.pieces, contact)
    return _build_view(mailbox, entry, CatalogReader(tx, context)), mailbox.post_commit


def leave_group_buy(tx: Transaction, context: NodeContext, request: LeaveGroupBuy) -> tuple[GroupBuyView, PostCommit]:
    """Withdraw this member's order from a group buy, if its terms allow that."""
    mailbox, entry = MessageBox(tx, context), _find_group_buy(tx, context, request.group_buy, include_inactive=True)
    share = participation.find_own_share(tx, entry)
    if share is None or entry.organizer == context.member_id:
        raise NotFoundError("You have no share in this group buy.")
    order_operations.send_order_event(mailbox, share.thread_id, OrderSide.BUYER, OrderEventKind.CANCEL, {})
    return _build_view(mailbox, entry, CatalogReader(tx, context)), mailbox.post_commit


def close_group_buy(tx: Transaction, context: NodeContext, request: CloseGroupBuy) -> tuple[GroupBuyView, PostCommit]:
    """Close one of this member's group buys early and order the goods."""
    mailbox, entry = MessageBox(tx, context), _require_organized(tx, context, request.group_buy, GroupBuyStatus.OPEN)
    if entry.group_buy.missing_pieces:  # closing would cancel it, which is not what the user asked for
        raise InvalidInputError(
            "The minimum has not been reached. Units still needed: {missing_pieces}.",
            missing_pieces=entry.group_buy.missing_pieces,
        )
    service.close_and_purchase(mailbox, entry.key, entry.group_buy)
    return _reload_view(mailbox, entry), mailbox.post_commit


def cancel_group_buy(tx: Transaction, context: NodeContext, request: CancelGroupBuy) -> tuple[GroupBuyView, PostCommit]:
    """Cancel one of this member's group buys before the goods are bought."""
    mailbox = MessageBox(tx, context)
    entry = _require_organized(tx, context, request.group_buy, GroupBuyStatus.OPEN, GroupBuyStatus.BUYING)
    service.cancel_group_buy(mailbox, entry.key, entry.group_buy, "by_organizer")
    return _reload_view(mailbox, entry), mailbox.post_commit


def _require_organized(tx: Transaction, context: NodeContext, text: str, *statuses: GroupBuyStatus) -> GroupBuyEntry:
    """Find a group buy that this member organizes and that has one of *statuses*. Raises NodeError."""
    entry = _find_group_buy(tx, context, text)
    if entry.organizer != context.member_id:
        raise InvalidInputError("Only the organizer can close a group buy.")
    seller_automation.require_synced(context)
    if entry.group_buy.status not in statuses:
        raise InvalidInputError("This group buy is already closed.")
    return entry


def _find_group_buy(
    tx: Transaction, context: NodeContext, text: str, *, include_inactive: bool = False
) -> GroupBuyEntry:
    """Find a group buy by key or key prefix. Raises NotFoundError or InvalidInputError."""
    needle = text.strip().casefold()
    entries = queries.list_known_group_buys(tx, context, include_inactive=include_inactive)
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


def _validate_ranges(request: CreateGroupBuy) -> None:
    if not 1 <= request.days <= MAX_OPEN_DAYS:
        raise InvalidInputError("A group buy must stay open for 1 to {limit} days.", limit=MAX_OPEN_DAYS)
    optional = (request.max_pieces, request.organizer_pieces, request.max_extra_pieces)
    if (
        min(request.min_quantity, request.pieces_per_unit) < 1
        or min(optional) < 0
        or max(request.min_quantity * request.pieces_per_unit, *optional) > service.MAX_GROUP_BUY_PIECES
    ):
        raise InvalidInputError(
            "Quantities in a group buy must be between 1 and {limit}.", limit=service.MAX_GROUP_BUY_PIECES
        )


def _compute_piece_price(draft: QuoteDraft, pieces: int) -> int:
    """Return a quote's price per piece, rounded up, including shipping if the seller ships."""
    quote_body: dict[str, Any] = {"lines": draft.lines, "shipping_methods": draft.shipping_methods}
    method_index = min(
        range(len(draft.shipping_methods)),
        key=lambda index: draft.shipping_methods[index]["kind"] == ShippingKind.PICKUP,
    )
    return -(-compute_quote_total(quote_body, method_index).total_minor // pieces)


def _reload_view(mailbox: MessageBox, entry: GroupBuyEntry) -> GroupBuyView:
    group_buy = queries.get_own_group_buy(mailbox.tx, mailbox.context, entry.key) or entry.group_buy
    return _build_view(mailbox, replace(entry, group_buy=group_buy), CatalogReader(mailbox.tx, mailbox.context))


def _build_view(mailbox: MessageBox, entry: GroupBuyEntry, catalog: CatalogReader) -> GroupBuyView:
    group_buy, own_member_id = entry.group_buy, mailbox.context.member_id
    supplier, is_organizer = catalog.get_named_member(group_buy.seller), entry.organizer == own_member_id
    share = None if is_organizer else participation.find_own_share(mailbox.tx, entry)
    return GroupBuyView(
        key=entry.key,
        title=group_buy.title,
        text=group_buy.text,
        organizer=catalog.get_named_member(entry.organizer),
        is_organizer=is_organizer,
        seller=supplier,
        sku=group_buy.sku,
        status=group_buy.status.value,
        cancel_reason=group_buy.cancel_reason,
        summary=labels.describe_group_buy(group_buy, supplier.member_name),
        claimed_pieces=group_buy.claimed_pieces,
        missing_pieces=group_buy.missing_pieces,
        pieces_per_unit=group_buy.pieces_per_unit,
        min_quantity=group_buy.min_quantity,
        max_pieces=group_buy.max_pieces or None,
        participant_count=len(group_buy.shares),
        max_piece_price=PriceSchema.from_minor(group_buy.max_piece_price_minor, group_buy.currency),
        closes_ms=group_buy.closes_ms,
        allows_withdrawal=group_buy.allows_withdrawal,
        pickup_location=group_buy.pickup_location,
        own_share=_build_share_view(mailbox, entry, share, catalog.get_named_member(own_member_id)) if share else None,
    )


def _build_share_view(
    mailbox: MessageBox, entry: GroupBuyEntry, row: OrderRow, participant: NamedMember
) -> GroupBuyShareView:
    return GroupBuyShareView(
        member=participant.member,
        member_name=participant.member_name,
        order=row.thread_id.hex(),
        pieces=service.get_share_pieces(order_operations.load_order(mailbox, row.thread_id)),
        status=row.status,
        is_enrolled=queries.derive_share_id(row.thread_id) in entry.group_buy.shares,
        total=PriceSchema.from_minor(row.total_minor, row.currency) if row.currency else None,
    )


OPERATIONS = (
    mutation(CreateGroupBuy, create_group_buy),
    query(ListGroupBuys, list_group_buys),
    query(GetGroupBuy, get_group_buy),
    mutation(JoinGroupBuy, join_group_buy),
    mutation(LeaveGroupBuy, leave_group_buy),
    mutation(CloseGroupBuy, close_group_buy),
    mutation(CancelGroupBuy, cancel_group_buy),
)
