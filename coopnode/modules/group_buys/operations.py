"""RPC operations for group buys, shared by the CLI and the admin pages."""

from __future__ import annotations

from dataclasses import replace

from coopnode.catalog.member_names import resolve_current_member
from coopnode.catalog.publication_status import get_publication_status
from coopnode.catalog.queries import CatalogReader
from coopnode.catalog.rpc_schemas import NamedMember
from coopnode.catalog.schemas import PriceSchema
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.money import parse_price_input
from coopnode.common.text import slugify
from coopnode.core.context import NodeContext
from coopnode.core.rpc import mutation, query
from coopnode.modules.group_buys import labels, participation, queries, service
from coopnode.modules.group_buys.queries import GroupBuyEntry
from coopnode.modules.group_buys.rpc_schemas import (
    CancelGroupBuy,
    CloseGroupBuy,
    CreatedGroupBuy,
    CreateGroupBuy,
    GetGroupBuy,
    GroupBuyList,
    GroupBuyProductDraft,
    GroupBuyProductView,
    GroupBuyShareView,
    GroupBuyView,
    JoinGroupBuy,
    LeaveGroupBuy,
    ListGroupBuys,
)
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.limits import MAX_GROUP_BUY_PRODUCTS, MAX_GROUP_BUY_SHARES, MAX_VALUE_BYTES
from coopnode.protocol.orders.bodies import RequestBody
from coopnode.protocol.orders.events import OrderEventKind, ShippingKind
from coopnode.protocol.orders.group_buys import GroupBuy, GroupBuyProduct, GroupBuyStatus
from coopnode.protocol.orders.models import compute_quote_total
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.sales.cart.pricing_inputs import SellerTerms
from coopnode.sales.orders import customers, seller_automation
from coopnode.sales.orders import operations as order_operations
from coopnode.sales.orders.quotes import QuoteDraft, compute_quote
from coopnode.storage import Transaction
from coopnode.storage.tables.orders import OrderRow

MAX_OPEN_DAYS = 180
_STATUS_ORDER = tuple(GroupBuyStatus)
_CONTACT_FIELDS = ("name", "phone")
"""The contact details that the organizer needs for pickup."""


def create_group_buy(tx: Transaction, context: NodeContext, request: CreateGroupBuy) -> CreatedGroupBuy:
    """Start a group buy for some of another member's listings."""
    context.require_member()
    mailbox, catalog = MessageBox(tx, context), CatalogReader(tx, context)
    supplier = resolve_current_member(tx, context, request.member)
    if supplier == context.member_id:
        raise InvalidInputError("You cannot open a group buy for your own product. Add price tiers instead.")
    if not 1 <= request.days <= MAX_OPEN_DAYS:
        raise InvalidInputError("A group buy must stay open for 1 to {limit} days.", limit=MAX_OPEN_DAYS)
    if not 0 < len({row.sku for row in request.products}) == len(request.products) <= MAX_GROUP_BUY_PRODUCTS:
        raise InvalidInputError("Choose 1 to {limit} different products.", limit=MAX_GROUP_BUY_PRODUCTS)
    destination, customer = service.get_own_delivery_details(mailbox)
    address = customers.prepare_customer(mailbox, customer, is_guest=False).shipping_address
    if address is None:
        raise InvalidInputError("Add a delivery address to your shop profile first.")
    terms = SellerTerms(tx, context, supplier)
    terms.prefetch(row.sku for row in request.products)
    products, currencies = zip(
        *(_build_product(context, terms, row, destination) for row in request.products), strict=True
    )
    if len(set(currencies)) > 1:
        raise InvalidInputError("All products of a group buy must be priced in the same currency.")
    default_title = products[0].title if len(products) == 1 else catalog.get_member_name(supplier)
    group_buy = GroupBuy(
        title=" ".join(request.title.split()) or default_title,
        seller=supplier,
        currency=currencies[0],
        closes_ms=context.env.now_ms() + request.days * DAY_MS,
        status=GroupBuyStatus.OPEN,
        products=products,
        allows_withdrawal=request.allows_withdrawal,
        pickup_location=request.pickup_location.strip()
        or ", ".join(filter(None, (address.street, f"{address.postcode} {address.city}".strip()))),
        text=request.text.strip(),
    )
    key = slugify(group_buy.title, context.env.random_bytes(2).hex())
    # The record must still fit when all shares are taken and the counts have grown.
    texts = (group_buy.title, group_buy.text, group_buy.pickup_location, *(row.sku + row.title for row in products))
    if (
        len("".join(texts).encode(errors="replace")) + 50 * len(products) + 10 * MAX_GROUP_BUY_SHARES + 300
        > MAX_VALUE_BYTES
    ):
        raise InvalidInputError("This group buy is too large. Choose fewer products or shorten the texts.")
    queries.publish_group_buy(mailbox, key, group_buy)
    view = _build_view(mailbox, GroupBuyEntry(context.member_id, key, group_buy), catalog)
    return CreatedGroupBuy(get_publication_status(tx, context), view)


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
            for row in tx.orders.list_sales_by_cart(entry.checkout_id)
        ]
        for product in view.products if view.status == GroupBuyStatus.BOUGHT else ():
            allotted = sum((share.allotted or {}).get(product.sku, 0) for share in view.shares)
            product.own_allotted = max(0, product.bought_pieces - allotted)
    return view


def join_group_buy(tx: Transaction, context: NodeContext, request: JoinGroupBuy) -> GroupBuyView:
    """Commit to a share of a group buy, or change it."""
    context.require_member()
    mailbox, entry = MessageBox(tx, context), _find_group_buy(tx, context, request.group_buy)
    _, customer = service.get_own_delivery_details(mailbox)
    contact = {name: customer[name] for name in _CONTACT_FIELDS if name in customer}
    if entry.organizer == context.member_id:
        seller_automation.require_synced(context)
    participation.set_share(mailbox, entry, request.pieces, contact)
    return _reload_view(mailbox, entry)


def leave_group_buy(tx: Transaction, context: NodeContext, request: LeaveGroupBuy) -> GroupBuyView:
    """Withdraw this member's order from a group buy, if its terms allow that."""
    mailbox, entry = MessageBox(tx, context), _find_group_buy(tx, context, request.group_buy, include_inactive=True)
    share = participation.find_own_share(tx, entry)
    if share is None or entry.organizer == context.member_id:
        raise NotFoundError("You have no share in this group buy.")
    order_operations.send_order_event(mailbox, share.thread_id, OrderSide.BUYER, OrderEventKind.CANCEL, {})
    return _build_view(mailbox, entry, CatalogReader(tx, context))


def close_group_buy(tx: Transaction, context: NodeContext, request: CloseGroupBuy) -> GroupBuyView:
    """Close one of this member's group buys early and order the goods."""
    mailbox, entry = MessageBox(tx, context), _require_organized(tx, context, request.group_buy, GroupBuyStatus.OPEN)
    if missing := min(row.missing_pieces for row in entry.group_buy.products):  # closing would cancel it
        raise InvalidInputError(
            "The minimum has not been reached. Units still needed: {missing_pieces}.",
            missing_pieces=missing,
        )
    service.close_and_purchase(mailbox, entry.key, entry.group_buy)
    return _reload_view(mailbox, entry)


def cancel_group_buy(tx: Transaction, context: NodeContext, request: CancelGroupBuy) -> GroupBuyView:
    """Cancel one of this member's group buys before the goods are bought."""
    mailbox = MessageBox(tx, context)
    entry = _require_organized(tx, context, request.group_buy, GroupBuyStatus.OPEN, GroupBuyStatus.BUYING)
    service.cancel_group_buy(mailbox, entry.key, entry.group_buy, "by_organizer")
    return _reload_view(mailbox, entry)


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


def _build_product(
    context: NodeContext, terms: SellerTerms, draft: GroupBuyProductDraft, destination: RequestBody
) -> tuple[GroupBuyProduct, str]:
    """Return a product of a new group buy and its currency. Raises InvalidInputError or NotFoundError."""
    listing = terms.get_listing(draft.sku) if context.require_membership().roster.can_sell(terms.member_id) else None
    if listing is None or "price_minor" not in listing:
        raise NotFoundError("This member has no product '{sku}' with a price.", sku=truncate_input(draft.sku))
    optional = (draft.max_pieces, draft.max_extra_pieces, draft.organizer_pieces)
    if (
        min(draft.min_quantity, draft.pieces_per_unit) < 1
        or min(optional) < 0
        or max(draft.min_quantity * draft.pieces_per_unit, *optional) > service.MAX_GROUP_BUY_PIECES
    ):
        raise InvalidInputError(
            "Quantities in a group buy must be between 1 and {limit}.", limit=service.MAX_GROUP_BUY_PIECES
        )
    min_quantity = max(draft.min_quantity, listing.get("min_quantity", 1))
    min_pieces = min_quantity * draft.pieces_per_unit
    if 0 < draft.max_pieces < max(min_pieces - draft.max_extra_pieces, draft.organizer_pieces):
        raise InvalidInputError("The maximum quantity is below the minimum needed to buy.")
    if draft.max_piece_price.strip():
        price_minor = parse_price_input(draft.max_piece_price, listing["currency"], "max_piece_price")
    else:
        request: RequestBody = {"items": [[draft.sku, min_quantity]], **destination}
        buyer = terms.get_discount_buyer(context.member_id)
        price_minor = _compute_piece_price(compute_quote(terms, request, lambda _: None, buyer), min_pieces)
    title = " ".join(draft.title.split() or listing["title"].split())
    terms_of_sale = draft.sku, title, price_minor, draft.pieces_per_unit, min_quantity
    return GroupBuyProduct(*terms_of_sale, *optional, draft.organizer_pieces), listing["currency"]


def _compute_piece_price(draft: QuoteDraft, pieces: int) -> int:
    """Return a quote's price per piece, rounded up, including shipping if the seller ships."""
    if not draft.shipping_methods:
        raise InvalidInputError("This shop does not deliver this order to your address, and offers no pickup.")
    quote_body = draft.to_body(0, None)
    method_index = min(
        range(len(draft.shipping_methods)),
        key=lambda index: draft.shipping_methods[index]["kind"] == ShippingKind.PICKUP,
    )
    return -(-compute_quote_total(quote_body, method_index).total_minor // pieces)


def _reload_view(mailbox: MessageBox, entry: GroupBuyEntry) -> GroupBuyView:
    if entry.organizer == mailbox.context.member_id:
        entry = replace(
            entry, group_buy=queries.get_own_group_buy(mailbox.tx, mailbox.context, entry.key) or entry.group_buy
        )
    return _build_view(mailbox, entry, CatalogReader(mailbox.tx, mailbox.context))


def _build_view(mailbox: MessageBox, entry: GroupBuyEntry, catalog: CatalogReader) -> GroupBuyView:
    group_buy, own_member_id = entry.group_buy, mailbox.context.member_id
    supplier, is_organizer = catalog.get_named_member(group_buy.seller), entry.organizer == own_member_id
    row = None if is_organizer else participation.find_own_share(mailbox.tx, entry)
    share = _build_share_view(mailbox, entry, row, catalog.get_named_member(own_member_id)) if row else None
    pieces = {item.sku: item.organizer_pieces for item in group_buy.products if is_organizer} | (
        share.pieces if share else {}
    )
    return GroupBuyView(
        key=entry.key,
        title=group_buy.title,
        text=group_buy.text,
        organizer=catalog.get_named_member(entry.organizer),
        is_organizer=is_organizer,
        seller=supplier,
        status=group_buy.status.value,
        cancel_reason=group_buy.cancel_reason,
        summary=labels.describe_group_buy(group_buy, supplier.member_name),
        products=[
            GroupBuyProductView(
                sku=product.sku,
                title=product.title,
                max_piece_price=PriceSchema.from_minor(product.max_piece_price_minor, group_buy.currency),
                pieces_per_unit=product.pieces_per_unit,
                min_quantity=product.min_quantity,
                max_pieces=product.max_pieces or None,
                claimed_pieces=product.claimed_pieces,
                missing_pieces=product.missing_pieces,
                bought_pieces=product.bought_pieces,
                own_pieces=pieces.get(product.sku, 0),
                own_allotted=share.allotted.get(product.sku, 0) if share and share.allotted is not None else None,
            )
            for product in group_buy.products
        ],
        participant_count=len(group_buy.shares),
        closes_ms=group_buy.closes_ms,
        allows_withdrawal=group_buy.allows_withdrawal,
        pickup_location=group_buy.pickup_location,
        own_share=share,
    )


def _build_share_view(
    mailbox: MessageBox, entry: GroupBuyEntry, row: OrderRow, participant: NamedMember
) -> GroupBuyShareView:
    order = service.load_order(mailbox, row.thread_id)
    latest, has_ended = queries.list_requests(order)[-1], order.status in (OrderStatus.REJECTED, OrderStatus.CANCELED)
    allotted = {line.quoted["sku"]: int(order.get_billable_quantity(line)) for line in order.lines if not has_ended}
    return GroupBuyShareView(
        member=participant.member,
        member_name=participant.member_name,
        order=row.thread_id.hex(),
        pieces=dict(queries.get_pieces(latest)),
        allotted=allotted if order.quote else None,
        status=row.status,
        is_enrolled=queries.derive_share_id(latest) in entry.group_buy.shares,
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
