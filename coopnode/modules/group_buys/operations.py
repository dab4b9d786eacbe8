"""RPC operations for group buys, shared by the CLI and the admin pages."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from decimal import Decimal
from math import ceil
from typing import cast

from coopnode.common.email_addresses import parse_email
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.i18n import _, use_locale
from coopnode.common.inputs import parse_percentage
from coopnode.common.money import parse_price_input
from coopnode.common.text import slugify
from coopnode.modules.group_buys import (
    documents,
    labels,
    participation,
    price_lists,
    queries,
    service,
    supplier_bills,
    suppliers,
)
from coopnode.modules.group_buys import rpc_schemas as schemas
from coopnode.modules.group_buys.queries import GroupBuyEntry
from coopnode.node.catalog.member_names import resolve_current_member
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.rpc_schemas import NamedMember
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import Quantity, decode_decimal
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import scheduled_effects
from coopnode.protocol.limits import MAX_TITLE_BYTES
from coopnode.protocol.orders.bodies import RequestBody
from coopnode.protocol.orders.events import OrderEventKind, ShippingKind
from coopnode.protocol.orders.group_buys import FOR_GROUP_BUY, GroupBuy, GroupBuyProduct, GroupBuyStatus
from coopnode.protocol.orders.models import compute_quote_total
from coopnode.protocol.orders.totals import BP_SCALE, is_tax_included
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers.guests import emails
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders import customers, seller_automation
from coopnode.shop.orders import operations as order_operations
from coopnode.shop.orders.addresses import format_address_line
from coopnode.shop.orders.quotes import QuoteDraft, compute_quote
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable
from coopnode.shop.orders.tax_exemptions import apply_tax_to_quote

MAX_OPEN_DAYS = 180
_STATUS_ORDER = tuple(GroupBuyStatus)


def create_group_buy(tx: Transaction, context: NodeContext, request: schemas.CreateGroupBuy) -> schemas.CreatedGroupBuy:
    """Start a group buy for some of another member's listings, or with an outside supplier."""
    context.require_member()
    mailbox = MessageBox(tx, context)
    catalog = CatalogReader(tx, context)
    outside = price_lists.get_supplier(tx, context, request.member) or {}
    try:
        supplier = context.member_id if outside else resolve_current_member(tx, context, request.member)
    except NotFoundError as error:
        raise NotFoundError(
            "{reason} For an outside supplier, import the price list first.", reason=error.message
        ) from error
    if supplier == context.member_id and not outside:
        raise InvalidInputError("You cannot open a group buy for your own product. Add price tiers instead.")
    if not 1 <= request.days <= MAX_OPEN_DAYS:
        raise InvalidInputError("A group buy must stay open for 1 to {limit} days.", limit=MAX_OPEN_DAYS)
    sku_count = len({row.sku for row in request.products})
    if not (0 if outside else 1) <= sku_count == len(request.products) <= schemas.MAX_CHOSEN_PRODUCTS:
        raise InvalidInputError("Choose 1 to {limit} different products.", limit=schemas.MAX_CHOSEN_PRODUCTS)
    destination, customer = service.get_own_delivery_details(tx, context)
    address = customers.prepare_customer(mailbox, customer, is_guest=False).shipping_address
    if address is None:
        raise InvalidInputError("Add a delivery address to your shop profile first.")
    terms = SellerTerms(tx, context, supplier)
    terms.prefetch(row.sku for row in request.products)
    if address.country and not outside:
        destination |= cast("RequestBody", customers.build_tax_destination(terms, address, is_pickup=False))
    name = outside.get("name", "")
    freight_bp = parse_percentage(request.max_freight or "0", "max_freight")
    freight_bp = min(BP_SCALE, freight_bp + _get_fee_bp(context)) if outside else 0
    products = tuple(
        _build_product(tx, context, name or terms, row, destination, freight_bp) for row in request.products
    )
    currencies = [product.listing["currency"] for product in products] or [outside["currency"]]
    if len(set(currencies)) > 1:
        raise InvalidInputError("All products of a group buy must be priced in the same currency.")
    default_title = name or catalog.get_member_name(supplier)
    if len(products) == 1:
        default_title = products[0].title if request.products[0].title else products[0].listing["title"]
    group_buy = GroupBuy(
        title=" ".join(request.title.split()) or default_title,
        seller=supplier,
        currency=currencies[0],
        closes_ms=context.env.now_ms() + request.days * DAY_MS,
        status=GroupBuyStatus.OPEN,
        products=products,
        allows_withdrawal=request.allows_withdrawal,
        pickup_location=request.pickup_location.strip() or format_address_line(address),
        text=request.text.strip(),
        supplier=name,
        offers_price_list=not products,
        max_freight_bp=freight_bp,
    )
    stem = slugify(group_buy.title).encode()[:50].decode(errors="ignore")
    key = slugify(stem, (context.env.random_bytes(2) + context.member_id[:4]).hex())
    queries.publish_group_buy(tx, context, key, group_buy)
    return schemas.CreatedGroupBuy(
        get_publication_status(tx, context), get_group_buy(tx, context, schemas.GetGroupBuy(key))
    )


def list_group_buys(tx: Transaction, context: NodeContext, request: schemas.ListGroupBuys) -> schemas.GroupBuyList:
    """List all members' group buys: open ones first, by closing time."""
    catalog = CatalogReader(tx, context)
    entries = sorted(queries.list_known_group_buys(tx, context), key=lambda entry: (entry.organizer, entry.key))
    entries.sort(key=lambda entry: (_STATUS_ORDER.index(entry.group_buy.status), entry.group_buy.closes_ms))
    return schemas.GroupBuyList(
        [_build_view(tx, context, queries.load_products(tx, context, entry), catalog) for entry in entries]
    )


def get_group_buy(tx: Transaction, context: NodeContext, request: schemas.GetGroupBuy) -> schemas.GroupBuyView:
    """Return a group buy. The organizer also sees the participants."""
    mailbox = MessageBox(tx, context)
    catalog = CatalogReader(tx, context)
    entry = _find_group_buy(tx, context, request.group_buy)
    is_offered = entry.group_buy.offers_price_list and entry.group_buy.status is GroupBuyStatus.OPEN
    skus = price_lists.search(mailbox, entry, request.search) if is_offered else []
    start = max(0, request.page - 1) * schemas.PAGE_SIZE
    view = _build_view(tx, context, entry, catalog, skus[start : start + schemas.PAGE_SIZE])
    if is_offered:
        view.match_count = len(skus)
        if request.search or start:  # otherwise, what has been requested comes first
            view.products = [
                product for product in view.products if product.sku in skus[start : start + schemas.PAGE_SIZE]
            ]
    if view.is_organizer:
        view.supplier_email = (price_lists.get_supplier(tx, context, entry.group_buy.supplier) or {}).get("email", "")
        rows = tx.table(OrderTable).list_sales_by_cart(entry.checkout_id)
        view.shares = [_build_share_view(tx, entry, row, catalog.get_named_member(row.member_id)) for row in rows]
        view.notes = list(labels.iter_notes(entry.group_buy, rows, _get_fee_bp(context)))
        for product in view.products if view.status == GroupBuyStatus.BOUGHT else ():
            allotted = sum((share.allotted or {}).get(product.sku, 0) for share in view.shares)
            product.own_allotted = decode_decimal(max(0, product.bought_pieces - allotted))
    return view


def join_group_buy(tx: Transaction, context: NodeContext, request: schemas.JoinGroupBuy) -> schemas.GroupBuyView:
    """Commit to a share of a group buy, or change it."""
    context.require_member()
    mailbox = MessageBox(tx, context)
    entry = _find_group_buy(tx, context, request.group_buy)
    for product in price_lists.add_products(tx, context, entry, request.shown_prices).products:
        price = str(product.max_piece_price_minor)
        if request.pieces.get(product.sku) and request.shown_prices.get(product.sku, price) != price:
            raise InvalidInputError("The price of '{title}' has changed. Check it and try again.", title=product.title)
    participation.set_share(mailbox, entry, request.pieces)
    return _reload_view(tx, context, entry)


def leave_group_buy(tx: Transaction, context: NodeContext, request: schemas.LeaveGroupBuy) -> schemas.GroupBuyView:
    """Withdraw this member's order from a group buy, if its terms allow that."""
    mailbox = MessageBox(tx, context)
    entry = _find_group_buy(tx, context, request.group_buy, include_inactive=True)
    share = participation.find_own_share(tx, entry)
    if share is None or entry.organizer == context.member_id:
        raise NotFoundError("You have no share in this group buy.")
    order_operations.send_order_event(mailbox, share.thread_id, OrderSide.BUYER, OrderEventKind.CANCEL, {})
    return _build_view(tx, context, entry, CatalogReader(tx, context))


def close_group_buy(tx: Transaction, context: NodeContext, request: schemas.CloseGroupBuy) -> schemas.GroupBuyView:
    """Close one of this member's group buys early and order the goods."""
    mailbox = MessageBox(tx, context)
    entry = _require_organized(tx, context, request.group_buy, GroupBuyStatus.OPEN)
    if missing := min((row.missing_pieces for row in entry.group_buy.products), default=1):  # would cancel it
        raise InvalidInputError(
            "The minimum has not been reached. Units still needed: {missing_pieces}.",
            missing_pieces=missing,
        )
    service.close_and_purchase(mailbox, entry.key, entry.group_buy)
    return _reload_view(tx, context, entry)


def cancel_group_buy(tx: Transaction, context: NodeContext, request: schemas.CancelGroupBuy) -> schemas.GroupBuyView:
    """Cancel one of this member's group buys before the goods are bought."""
    mailbox = MessageBox(tx, context)
    entry = _require_organized(tx, context, request.group_buy, GroupBuyStatus.OPEN, GroupBuyStatus.BUYING)
    if entry.group_buy.sent_ms and not request.supplier_agreed:
        raise InvalidInputError("The supplier has your purchase order. Cancel it with them first, and confirm that.")
    service.cancel_group_buy(mailbox, entry.key, entry.group_buy, "by_organizer")
    return _reload_view(tx, context, entry)


def send_purchase_order(
    tx: Transaction, context: NodeContext, request: schemas.SendPurchaseOrder
) -> schemas.GroupBuyView:
    """Email the purchase order. A person does this, since nobody has checked the members' quantities yet."""
    mailbox = MessageBox(tx, context)
    entry = _require_purchase(tx, context, request.group_buy)
    seller_automation.require_recovered(mailbox)
    if not entry.group_buy.is_unsent:
        raise InvalidInputError("This purchase order has already been sent.")
    if not request.by_hand:
        if not context.config.smtp_server:
            raise InvalidInputError("Email is not set up. Download the purchase order and send it yourself.")
        saved = price_lists.get_supplier(tx, context, entry.group_buy.supplier) or {}
        address = parse_email(request.email or saved.get("email", ""), is_required=True)
        with use_locale(language := context.config.language):
            texts = f"{_('Purchase order')} {entry.key}", _("Please deliver the goods in the attached purchase order.")
        email = emails.QueuedEmail(address, language, *texts, purpose=EmailPurpose.BILLING, event_id="purchase_order")
        emails.queue_email(tx, context, email, key=f"purchase order {entry.key}", thread_id=entry.key.encode())
    queries.publish_group_buy(tx, context, entry.key, replace(entry.group_buy, sent_ms=context.env.now_ms()))
    return get_group_buy(tx, context, schemas.GetGroupBuy(entry.key))


def receive_delivery(tx: Transaction, context: NodeContext, request: schemas.ReceiveDelivery) -> schemas.GroupBuyView:
    """Record what an outside supplier has delivered and charged, and quote or amend the shares."""
    mailbox = MessageBox(tx, context)
    entry = _require_purchase(tx, context, request.group_buy)
    seller_automation.require_recovered(mailbox)
    group_buy = suppliers.apply_delivery(entry.group_buy, request)
    service.check_handed_out(mailbox, entry, group_buy)
    supplier_bills.keep_unrecorded_bills(tx, context)
    supplier_bills.record_bill(tx, context, entry.key, group_buy, request)
    queries.publish_group_buy(tx, context, entry.key, group_buy)
    service.advance_group_buy(mailbox, entry.key, group_buy, is_received=True)
    return get_group_buy(tx, context, schemas.GetGroupBuy(entry.key))


def export_group_buy(tx: Transaction, context: NodeContext, request: schemas.ExportGroupBuy) -> schemas.GroupBuyFile:
    """Render the purchase order or the distribution list."""
    mailbox = MessageBox(tx, context)
    entry = _find_group_buy(tx, context, request.group_buy)
    if request.document == "order":
        _require_purchase(tx, context, entry.key)
        return schemas.GroupBuyFile(documents.render_order(mailbox, entry.key, entry.group_buy, request.format))
    view = get_group_buy(tx, context, schemas.GetGroupBuy(entry.key))
    if not view.is_organizer or view.status != GroupBuyStatus.BOUGHT:
        raise InvalidInputError("The organizer gets the distribution list once the goods are bought.")
    return schemas.GroupBuyFile(documents.render_distribution(mailbox, entry.group_buy, view, request.format))


def _require_purchase(tx: Transaction, context: NodeContext, text: str) -> GroupBuyEntry:
    entry = _find_group_buy(tx, context, text)
    is_closed = entry.group_buy.status in (GroupBuyStatus.BUYING, GroupBuyStatus.BOUGHT)
    if not (entry.organizer == context.member_id and entry.group_buy.supplier and is_closed):
        raise InvalidInputError("This needs a closed group buy of your own with an outside supplier.")
    return entry


def _require_organized(tx: Transaction, context: NodeContext, text: str, *statuses: GroupBuyStatus) -> GroupBuyEntry:
    """Find a group buy that this member organizes and that has one of *statuses*. Raises NodeError."""
    entry = _find_group_buy(tx, context, text)
    if entry.organizer != context.member_id:
        raise InvalidInputError("Only the organizer can close a group buy.")
    seller_automation.require_recovered(MessageBox(tx, context))  # after a restore, shares may still be missing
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
    # Anyone can copy a key, but it ends with the start of its real organizer's ID.
    matches = [entry for entry in matches if entry.key.endswith(entry.organizer[:4].hex())] or matches
    if len(matches) > 1:
        raise InvalidInputError(
            "Several group buys start with '{text}'. Enter more characters.", text=truncate_input(text)
        )
    return queries.load_products(tx, context, matches[0])


def _build_product(
    tx: Transaction,
    context: NodeContext,
    seller: SellerTerms | str,
    draft: schemas.GroupBuyProductDraft,
    destination: RequestBody,
    freight_bp: int,
) -> GroupBuyProduct:
    """Return a product of a member, or of the outside supplier of that name. Raises NodeError."""
    if isinstance(seller, str):
        listing = price_lists.get_listing(tx, context, context.member_id, seller, draft.sku)
    else:
        listing = seller.get_listing(draft.sku) if context.require_state().can_sell(seller.member_id) else None
    if listing is None or "price_minor" not in listing:
        raise NotFoundError("This supplier has no product '{sku}' with a price.", sku=truncate_input(draft.sku))
    optional = (draft.max_pieces, draft.max_extra_pieces, draft.organizer_pieces)
    if (
        min(draft.min_quantity, draft.pieces_per_unit) < 1
        or not all(Decimal(pieces).is_finite() and pieces >= 0 for pieces in optional)
        or max(draft.min_quantity * draft.pieces_per_unit, *optional) > service.MAX_GROUP_BUY_PIECES
    ):
        raise InvalidInputError(
            "Quantities in a group buy must be between 1 and {limit}.", limit=service.MAX_GROUP_BUY_PIECES
        )
    listing = listing | {"min_quantity": max(draft.min_quantity, listing.get("min_quantity", 1))}
    product = price_lists.build_product(draft.sku, listing, draft.pieces_per_unit, freight_bp)
    min_pieces = product.min_pieces
    price_minor = product.max_piece_price_minor
    participation.check_step(product, *optional)
    if 0 < draft.max_pieces < max(min_pieces - draft.max_extra_pieces, draft.organizer_pieces):
        raise InvalidInputError("The maximum quantity is below the minimum needed to buy.")
    if not isinstance(seller, str):
        request: RequestBody = {"items": [[draft.sku, product.min_quantity]], FOR_GROUP_BUY: "", **destination}
        quote = compute_quote(seller, request, lambda _sku: None, seller.get_discount_buyer(context.member_id))
        quote = apply_tax_to_quote(seller, request, quote, None)
        # Price tiers are shown with the tax at the organizer's address.
        product = replace(product, listing=product.listing | {"tax_bp": quote.lines[0].get("tax_bp", 0)})
        if not draft.max_piece_price.strip():
            price_minor = _compute_piece_price(quote, min_pieces)
    if draft.max_piece_price.strip():
        price_minor = parse_price_input(draft.max_piece_price, listing["currency"], "max_piece_price")
    title = product.title
    if draft.pieces_per_unit > 1:
        title = _("1/{number} of {title}", number=draft.pieces_per_unit, title=title)
    title = " ".join(draft.title.split() or title.encode()[:MAX_TITLE_BYTES].decode(errors="ignore").split())
    terms = draft.sku, title, price_minor, draft.pieces_per_unit, product.min_quantity
    return GroupBuyProduct(*terms, *optional, draft.organizer_pieces, 0, product.piece_step, 0, product.listing)


def _compute_piece_price(draft: QuoteDraft, pieces: Quantity) -> int:
    """Return a quote's price per piece, rounded up, including shipping if the seller ships."""
    if not draft.shipping_methods:
        raise InvalidInputError("This shop does not deliver this order to your address, and offers no pickup.")
    is_pickup = [method["kind"] == ShippingKind.PICKUP for method in draft.shipping_methods]
    method_index = 0 if all(is_pickup) else is_pickup.index(False)
    return ceil(compute_quote_total(draft.to_body(0, None), method_index).total_minor / Decimal(pieces))


def _get_fee_bp(context: NodeContext) -> int:
    return scheduled_effects.get_fee_bp(context.require_state(), context.env.now_ms())


def _reload_view(tx: Transaction, context: NodeContext, entry: GroupBuyEntry) -> schemas.GroupBuyView:
    if entry.organizer == context.member_id:
        saved = queries.get_own_group_buy(tx, context, entry.key)
        entry = replace(entry, group_buy=saved or entry.group_buy)
    return _build_view(tx, context, entry, CatalogReader(tx, context))


def _build_view(
    tx: Transaction, context: NodeContext, entry: GroupBuyEntry, catalog: CatalogReader, skus: Sequence[str] = ()
) -> schemas.GroupBuyView:
    group_buy = entry.group_buy
    own_member_id = context.member_id
    supplier = catalog.get_named_member(group_buy.seller)
    is_organizer = entry.organizer == own_member_id
    row = None if is_organizer else participation.find_own_share(tx, entry)
    share = _build_share_view(tx, entry, row, catalog.get_named_member(own_member_id)) if row else None
    pieces = {item.sku: item.organizer_pieces for item in group_buy.products if is_organizer}
    pieces |= share.pieces if share else {}
    if group_buy.supplier:
        supplier = NamedMember("", group_buy.supplier)
    return schemas.GroupBuyView(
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
            schemas.GroupBuyProductView(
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
                unit=(unit := labels.describe_unit(price_lists.describe_piece(product))),
                case_pieces=product.case_pieces,
                ordered_pieces=product.order_quantity * product.pieces_per_unit,
                tolerance_bp=product.tolerance_bp,
                supplier_price=suppliers.get_price(group_buy, product),
                tax_included=is_tax_included(product.listing),
                hints=list(labels.iter_hints(group_buy, product, unit)),
            )
            for product in price_lists.add_products(tx, context, entry, [*pieces, *skus]).products
        ],
        participant_count=len(group_buy.shares),
        closes_ms=group_buy.closes_ms,
        allows_withdrawal=group_buy.allows_withdrawal,
        pickup_location=group_buy.pickup_location,
        own_share=share,
        is_unsent=group_buy.is_unsent,
        freight=PriceSchema.from_minor(group_buy.freight_minor, group_buy.currency),
    )


def _build_share_view(
    tx: Transaction, entry: GroupBuyEntry, row: OrderRow, participant: NamedMember
) -> schemas.GroupBuyShareView:
    order = order_operations.load_order(tx, row.thread_id)
    latest = queries.list_requests(order)[-1]
    has_ended = order.status in (OrderStatus.REJECTED, OrderStatus.CANCELED)
    allotted = {} if has_ended else service.get_allotted(order)
    is_quoted = order.status is OrderStatus.QUOTED  # the order's own total still lacks the shipping
    total_minor = compute_quote_total(order.quote, 0).total_minor if order.quote and is_quoted else row.total_minor
    return schemas.GroupBuyShareView(
        member=participant.member,
        member_name=participant.member_name,
        order=row.thread_id.hex(),
        pieces=dict(queries.get_pieces(latest)),
        allotted=allotted if order.quote else None,
        status=row.display_status if order.status is OrderStatus.SHIPPED else row.status,
        is_enrolled=queries.derive_share_id(latest) in entry.group_buy.shares,
        total=PriceSchema.from_minor(total_minor, row.currency) if row.currency else None,
    )


OPERATIONS = (
    mutation(schemas.CreateGroupBuy, create_group_buy),
    query(schemas.ListGroupBuys, list_group_buys),
    query(schemas.GetGroupBuy, get_group_buy),
    mutation(schemas.JoinGroupBuy, join_group_buy),
    mutation(schemas.LeaveGroupBuy, leave_group_buy),
    mutation(schemas.CloseGroupBuy, close_group_buy),
    mutation(schemas.CancelGroupBuy, cancel_group_buy),
    query(schemas.ListOutsideSuppliers, suppliers.list_suppliers),
    mutation(schemas.ImportSupplierList, suppliers.import_price_list),
    mutation(schemas.RemoveSupplierList, suppliers.remove_price_list),
    mutation(schemas.SendPurchaseOrder, send_purchase_order),
    mutation(schemas.ReceiveDelivery, receive_delivery),
    query(schemas.ExportGroupBuy, export_group_buy),
)
