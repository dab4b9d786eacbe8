"""Offers at negotiated prices, on the seller's node.

The seller stores an offer and tells the buyer its ID, in a goal room or in the answer to a request for quotation. The
buyer accepts it with an ordinary checkout that names the ID, and the seller's node quotes the offer's prices. Taxes,
stock, payment and approval therefore work as for any other order. See protocol/spec/orders.md, section 2.5.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from decimal import Decimal
from typing import cast

import msgspec

from coopnode.common.authors import get_author
from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.i18n import Message
from coopnode.node.catalog.unit_prices import get_quantity_step
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.decimals import QUANTITY_PLACES, Quantity, decode_decimal
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders import events, reducer
from coopnode.protocol.orders.bodies import QuoteBody, QuotedPayment, QuotedShipping, RequestBody
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.group_buys import is_group_buy_share
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import OrderTotal, compute_total, is_deposit, list_quoted_lines
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders import quotes, reservations, uncollected
from coopnode.shop.orders.offer_schemas import OfferItem, SellerOffer
from coopnode.shop.orders.sending import checking_event, checking_input
from coopnode.shop.orders.tables.offers import OfferRow, OfferTable
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.orders.tax_exemptions import apply_tax

MAX_VALID_DAYS = 365
MAX_QUANTITY = 10**9
_CANCELING_EVENTS = (OrderEventKind.CANCEL, OrderEventKind.WITHDRAW)


def create_offer(
    tx: Transaction,
    context: NodeContext,
    items: Sequence[OfferItem],
    *,
    buyer: bytes,
    until_ms: int,
    currency: str = "",
    shipping_fee_minor: int | None = None,
    is_shipping_net: bool = False,
    text: str = "",
    request_thread: bytes | None = None,
    payment: QuotedPayment | None = None,
    delivery_date: str = "",
    version: int = 1,
) -> SellerOffer:
    """Store an offer of this node's member. No stock is reserved. *currency* defaults to that of the listings.

    Only the node of the party *buyer* can order it, because others in a goal room learn its ID too.

    Raises:
        InvalidInputError: The offer could not be quoted, or *until_ms* is not within the next year.
    """
    terms = SellerTerms(tx, context, context.member_id)
    if not terms.now_ms < until_ms <= terms.now_ms + (MAX_VALID_DAYS + 1) * DAY_MS:
        raise InvalidInputError("An offer must be valid for 1 to {limit} days.", limit=MAX_VALID_DAYS)
    if not items or len({item.sku for item in items}) < len(items):
        raise InvalidInputError("Enter at least one product, and each product only once.")
    listings = [_build_listing(terms, item) for item in items]
    currencies = {currency, *(listing.get("currency", "") for listing in listings)} - {""}
    if len(currencies) != 1:
        raise InvalidInputError("An offer needs exactly one currency. Make a separate offer for each.")
    lines = [
        line
        for item, listing in zip(items, listings, strict=True)
        for line in quotes.build_lines(item.sku, listing, decode_decimal(item.quantity))
    ]
    offer_id = context.env.random_bytes(events.OFFER_ID_BYTES)
    offer = SellerOffer(
        offer_id.hex(),
        currencies.pop(),
        lines,
        until_ms,
        shipping_fee_minor,
        text.strip(),
        payment,
        is_shipping_net=is_shipping_net,
        delivery_date=delivery_date,
        version=version,
    )
    if all(item.is_service for item in items) and not any(map(quotes.is_physical, lines)):
        offer = msgspec.structs.replace(offer, is_intangible=payment is None or payment["kind"] != "pickup")
    validate_offer(offer)
    encoded = msgspec.json.encode(offer).decode()
    tx.table(OfferTable).add(OfferRow(offer_id, encoded, until_ms, get_party_member_id(buyer), request_thread))
    tx.table(OfferTable).set_author(offer_id, get_author())
    return offer


def validate_offer(offer: SellerOffer) -> None:
    """Raise InvalidInputError unless an offer makes a valid quote. Call it before showing another node's offer."""
    pickup: QuotedShipping = {"name": quotes.PICKUP_METHOD_NAME, "kind": "pickup", "fee_minor": 0}
    draft = quotes.QuoteDraft(offer.currency, tuple(offer.lines), (), (offer.delivery or pickup,))
    try:
        body = draft.to_body(offer.until_ms, None) | build_quote_fields(offer) | build_date_fields(offer, draft)
        body |= {} if offer.payment is None else {"payment_methods": [offer.payment]}
        reducer.validate_event(OrderState(b"", b"", OrderStatus.REQUESTED), OrderSide.SELLER, body)
    except (ProtocolError, ValueError) as error:
        raise InvalidInputError("Invalid input: {detail}.", detail=getattr(error, "detail", "'id'")) from error


def estimate_total(seller: SellerTerms, offer: SellerOffer, destination: RequestBody) -> OrderTotal:
    """Return an offer's total with the tax at a destination, or at the seller's shop if that is empty."""
    is_shipped = offer.delivery is not None
    draft = quotes.QuoteDraft(offer.currency, tuple(offer.lines), (), (offer.delivery or quotes.NO_SHIPPING,))
    request = destination | {"named_taxes": True, "requires_shipping": is_shipped}
    draft = apply_tax(seller, request, draft, None, is_shipped=is_shipped)
    return compute_total(list_quoted_lines(draft.lines), draft.shipping_methods[0])


def check_quantity(quantity: Quantity, *, allow_zero: bool = False) -> None:
    """Raise InvalidInputError unless an order event can state a quantity that the seller has entered."""
    is_in_range = Decimal(quantity).is_finite() and 0 <= quantity <= MAX_QUANTITY and (quantity or allow_zero)
    if not is_in_range or quantity != round(quantity, QUANTITY_PLACES):
        raise InvalidInputError("Enter the quantity as a number, such as 3 or 0.35.")


def _build_listing(terms: SellerTerms, item: OfferItem) -> ListingRecord:
    """Return the listing as if the offered price were its only one."""
    quantity = Decimal(item.quantity)
    listing = terms.get_listing(item.sku)
    check_quantity(quantity)
    if listing is not None:
        if get_quantity_step(listing) % 1 == 0 and quantity % 1:
            raise InvalidInputError("'{title}' is sold in whole units.", title=listing["title"])
        return listing | {"price_minor": item.unit_price_minor, "price_tiers": []}
    if not item.title.strip():
        raise InvalidInputError("You have no product with the SKU '{sku}'.", sku=truncate_input(item.sku))
    with checking_input():
        records.check_sku(item.sku)
    fields: ListingRecord = {
        "title": item.title.strip(),
        "price_minor": item.unit_price_minor,
        "tax_included": item.tax_included,
    }
    fields |= {"fulfillment": records.SERVICE} if item.is_service else {}
    fields |= {"unit": item.unit} if item.unit else {}
    tax_bp = terms.get_default_tax(fields).get("tax_bp") if item.tax_bp is None else item.tax_bp
    return fields if tax_bp is None else fields | {"tax_bp": tax_bp}


def withdraw_offer(tx: Transaction, offer_id: bytes) -> None:
    """Withdraw an offer, if it exists. Raises InvalidInputError if it has been ordered."""
    row = tx.table(OfferTable).get(offer_id)
    if row is not None and get_accepting_order(tx, row) is not None:
        raise InvalidInputError("This offer has already been ordered. Change or cancel the order instead.")
    tx.table(OfferTable).delete(offer_id)


def get_accepting_order(tx: Transaction, offer: OfferRow) -> bytes | None:
    """Return the ID of the order that has used up an offer. A rejected or canceled order frees the offer again."""
    row = None if offer.order_thread is None else tx.table(OrderTable).get(offer.order_thread, OrderSide.SELLER)
    return (
        None if row is not None and row.status in (OrderStatus.REJECTED, OrderStatus.CANCELED) else offer.order_thread
    )


def is_negotiated(order: OrderState) -> bool:
    """Return whether an order is priced by an offer instead of the catalog."""
    return not {"offer", "rfq"}.isdisjoint(order.request or {})


def is_expected_country(terms: SellerTerms, order: OrderState) -> bool:
    """Return False if an offer's shipping fee is claimed for a country that the seller could not have had in mind.

    They expect their own country, those of their shipping methods, and the one that a request for quotation named.
    """
    country = (order.request or {}).get("country")
    if not country or not is_negotiated(order) or (order.shipping_method or {}).get("kind") != events.ShippingKind.SHIP:
        return True
    expected = {code for method in terms.list_shipping_methods() for code in method.countries}
    if home := terms.get_profile().get("country"):
        expected.add(home)
    first_request = cast("RequestBody", order.history[0].body)
    is_named = "rfq" in first_request and first_request.get("country") == country
    return is_named or not expected or country in expected


def _find_row(tx: Transaction, order: OrderState) -> OfferRow | None:
    request = order.request or {}
    if "offer" in request:
        row = tx.table(OfferTable).get(request["offer"])
        return row if row is not None and row.buyer == get_party_member_id(order.buyer) else None
    return tx.table(OfferTable).find_answer(order.history[0].message.thread_id) if "rfq" in request else None


def find_offer(tx: Transaction, order: OrderState) -> SellerOffer | None:
    """Return the offer that prices one of this member's sales, even if it has expired, or None."""
    row = _find_row(tx, order)
    return None if row is None else msgspec.json.decode(row.terms, type=SellerOffer)


def is_open(tx: Transaction, thread_id: bytes, order: OrderState, now_ms: int) -> bool:
    """Return whether a negotiated order may use its offer. Once placed in time, it outlasts the offer's expiry."""
    row = _find_row(tx, order)
    if row is None:
        return False
    accepted_by = get_accepting_order(tx, row)
    return accepted_by == thread_id or (accepted_by is None and now_ms <= row.until_ms)


def claim_offer(tx: Transaction, thread_id: bytes, order: OrderState, now_ms: int) -> bool:
    """Use up the offer of a placed order, and return whether it was still open."""
    row = _find_row(tx, order)
    if row is None or row.offer_id != (order.quote or {}).get("offer") or not is_open(tx, thread_id, order, now_ms):
        return False
    tx.table(OfferTable).set_order(row.offer_id, thread_id)
    return True


def check_buyer_event(order: OrderState, body: Mapping[str, object]) -> None:
    """Raise InvalidInputError if a buyer's event would cancel part of an offer and keep its prices for the rest."""
    if "offer" not in (order.quote or {}) or body["event"] not in _CANCELING_EVENTS:
        return
    with checking_event():
        updated = reducer.validate_event(order, OrderSide.BUYER, body)
    if _is_partly_canceled(order, updated):
        raise InvalidInputError(
            "These prices were offered for the whole order. Cancel all of it, or ask the seller to change it."
        )


def is_split_by_buyer(order: OrderState) -> bool:
    """Return whether the buyer has canceled part of an offer, and the seller has not amended or shipped it since."""
    has_cancellation = any(event.side is OrderSide.BUYER and event.kind in _CANCELING_EVENTS for event in order.history)
    if "offer" not in (order.quote or {}) or not has_cancellation or not uncollected.has_goods_in_shop(order):
        return False
    is_split = False
    state = OrderState(order.buyer, order.seller)
    for event in order.history:
        previous = state
        state = reducer.apply_message(state, event.message)
        if event.side is OrderSide.BUYER and event.kind in _CANCELING_EVENTS:
            is_split |= _is_partly_canceled(previous, state) or _keeps_ready_goods(previous, state)
        elif event.kind in (OrderEventKind.AMEND, OrderEventKind.SHIPMENT) and event.reason is None:
            is_split = False
    return is_split


def _is_partly_canceled(before: OrderState, after: OrderState) -> bool:
    lines = zip(before.lines, after.lines, strict=True)
    return after.status is OrderStatus.ACCEPTED and any(new.canceled > old.canceled for old, new in lines)


def _keeps_ready_goods(before: OrderState, after: OrderState) -> bool:
    """Return whether an event has canceled goods, and left others that wait for pickup."""
    ready = zip(after.lines, uncollected.list_quantities(after), strict=True)
    is_reduced = any(new.canceled > old.canceled for old, new in zip(before.lines, after.lines, strict=True))
    return is_reduced and any(quantity > line.returning for line, quantity in ready)


def build_quote_fields(offer: SellerOffer) -> QuoteBody:
    """Return the fields that an offer sets in a `quote` event, apart from its prices."""
    fields: QuoteBody = {"offer": bytes.fromhex(offer.id), "until_ms": offer.until_ms}
    return fields | {"text": offer.text} if offer.text else fields


def build_date_fields(offer: SellerOffer | None, draft: quotes.QuoteDraft) -> QuoteBody:
    """Return the quote field that makes an offer's delivery date, if any, the only day of every shipping method."""
    if offer is None or not offer.delivery_date:
        return {}
    return {"delivery_dates": [[index, [offer.delivery_date], ""] for index in range(len(draft.shipping_methods))]}


def has_promised_date(tx: Transaction, order: OrderState) -> bool:
    """Return whether the seller has offered a sale for a certain day, whatever the stock and the schedule say."""
    offer = find_offer(tx, order)
    return offer is not None and bool(offer.delivery_date)


def find_short_lines(tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState) -> dict[int, Quantity]:
    """Return, by line, what is in stock for a sale that waits to be accepted, where that is less than was ordered."""
    if order.status is not OrderStatus.ORDERED or is_group_buy_share(order) or has_promised_date(tx, order):
        return {}
    terms = SellerTerms(tx, context, context.member_id)
    short_lines = {}
    for number, line in enumerate(order.lines):
        available = reservations.get_available_quantity(tx, context, terms, line.quoted["sku"], thread_id)
        if available is not None and available < line.ordered and not is_deposit(line.quoted):
            short_lines[number] = available
    return short_lines


def list_shortages(tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState) -> list[Message]:
    """Describe `find_short_lines` for the seller."""
    return [
        Message(
            "Only {available} of '{title}' left in stock. Accept a lower quantity or update your stock first.",
            available=available,
            title=order.lines[number].quoted["title"],
        )
        for number, available in find_short_lines(tx, context, thread_id, order).items()
    ]


def apply_offer(
    terms: SellerTerms, order: OrderState, offer: SellerOffer, draft: quotes.QuoteDraft
) -> quotes.QuoteDraft:
    """Return the quote with an offer's prices and shipping. *draft* prices any goods that an amendment adds.

    Stock is ignored: the price may depend on the quantity, so only the seller can decide to supply a part.
    """
    requested = dict((order.request or {})["items"])
    offered = dict(offer.items)
    unavailable = [row for row in draft.unavailable if row[0] not in offered]
    lines = [line | {"quantity": quantity} for line in offer.lines if (quantity := requested.get(line["sku"]))]
    lines += [line for line in draft.lines if line["sku"] not in offered]
    methods = (offer.delivery, quotes.NO_SHIPPING if offer.is_intangible else quotes.build_pickup_method(terms))
    return replace(
        draft,
        currency=offer.currency,
        lines=tuple(lines),
        unavailable=tuple(unavailable),
        shipping_methods=tuple(method for method in methods if method is not None),
        commission=None,
    )
