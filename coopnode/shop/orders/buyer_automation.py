"""Automatic buyer-side order handling: request quotes and order within the buyer's price limit.

The buyer confirms once, even if the seller's node is offline for a while. A quote that is over the limit or incomplete
waits for the buyer. Guest orders work the same way.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, cast

import msgspec

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import Quantity, encode_decimal
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_PRICE_MINOR
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import DirectMessage
from coopnode.protocol.orders import events, group_buys
from coopnode.protocol.orders.bodies import EventBody, QuoteBody, QuoteLine, RequestBody, omit_fields, select_fields
from coopnode.protocol.orders.customers import sign_company_proof
from coopnode.protocol.orders.events import OrderEventKind, ShippingKind
from coopnode.protocol.orders.group_buys import GROUP_BUY
from coopnode.protocol.orders.models import OrderState, compute_quote_total, quote_matches_request
from coopnode.protocol.orders.payments import select_payment_method
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.legal import texts as legal_texts
from coopnode.shop.orders import catalog_versions, customers, seen_goods, sending, stalled_orders
from coopnode.shop.orders.loading import is_pickup_route
from coopnode.shop.orders.quotes import is_pickup_name, is_pickup_place
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.orders.tables.orders import OrderTable, PriceLimitRow
from coopnode.shop.orders.tax_exemptions import is_taxed_at_residence
from coopnode.shop.payments import methods as payment_methods
from coopnode.shop.payments.status import is_entered_by_seller, iter_events
from coopnode.shop.shipping import delivery_days
from coopnode.shop.shipping.order_days import get_quoted_days

PRICE_LIMIT_DAYS = 30
"""How long a price limit stays valid. It outlasts a holiday; after that the buyer may have bought elsewhere."""
MAX_NOTE_CHARS = 500
LATE_QUOTE_MS = 10_000
"""After this long, a guest may have left the page on which a changed quote asks for their approval."""

# Sender numbers that distinguish whether the node is buying for its own member or for a guest.
MEMBER_SEAT = 0
GUEST_SEAT = 1


@dataclass(frozen=True, slots=True)
class PriceLimit:
    """The maximum total and shipping method that a buyer accepts in advance, so that ordering is automatic."""

    max_total_minor: int
    """For one seller's goods and shipping; -1 if the buyer must confirm any quote."""
    currency: str
    shipping_method: str = ""
    """Empty for the cheapest shipping method, or pickup if the seller does not ship."""
    collector_id: bytes | None = None
    """The member that collects the goods on a pickup route, if any."""
    min_payment_days: int = 0
    seen_lines: tuple[QuoteLine, ...] = ()
    """The goods as the buyer saw them; empty for the catalog's at the time of the request."""


def request_quote(
    mailbox: MessageBox,
    seller: bytes,
    items: Sequence[tuple[str, Quantity]],
    request_fields: Mapping[str, Any],
    private: Mapping[str, Any],
    checkout_id: bytes,
    *,
    seat: int = MEMBER_SEAT,
    price_limit: PriceLimit | None = None,
    payment_method: str = "",
    note: str = "",
    company_seed: bytes | None = None,
    thread_subject: bytes = b"",
) -> bytes:
    """Request a quote for (SKU, quantity) items from one seller and return the new order's ID.

    *request_fields* are the event's other fields. *private* is the customer data, which is stored until the order is
    placed. With *company_seed*, the request proves that it is a company's. With *thread_subject*, the ID is not
    random, and an order that already has it is added to the checkout instead. Raises InvalidInputError.
    """
    buyer = messages.make_party_id(mailbox.context.member_id, seat)
    if buyer == messages.make_party_id(seller):
        raise InvalidInputError("You cannot buy from yourself.")
    if "vat_id" in request_fields:  # move it to the erasable private part
        request_fields = dict(request_fields)
        private = {"vat_id": request_fields.pop("vat_id"), **private}
    customer = customers.prepare_customer(mailbox, private, is_guest=seat != MEMBER_SEAT)
    private = msgspec.to_builtins(customer)
    if note := clean_note(note):  # private, since it may hold a door code
        private = {**private, "text": note}
    address = customer.shipping_address
    terms = SellerTerms(mailbox.tx, mailbox.context, seller)
    _require_open(mailbox, terms, request_fields)
    has_own_shipping = bool({GROUP_BUY, group_buys.FOR_GROUP_BUY, "offer"} & request_fields.keys())
    if price_limit is not None and price_limit.collector_id is None and not has_own_shipping:
        customers.check_destination(terms, address, price_limit.shipping_method)
    is_pickup = price_limit is not None and is_pickup_name(terms, price_limit.shipping_method)
    is_shipped = address is not None and not is_pickup
    if (customer.billing_address or not is_shipped) and is_taxed_at_residence(
        terms, (sku for sku, _ in items), is_shipped=is_shipped
    ):
        address = customer.billing_address or address
        is_pickup = False
    if address is not None and address.country:  # shipping rates and tax depend on where the goods really go
        vague = {name: value for name, value in request_fields.items() if name not in ("postcode", "region")}
        request_fields = vague | customers.build_tax_destination(terms, address, is_pickup=is_pickup)
    body = {
        "event": OrderEventKind.REQUEST_QUOTE.value,
        "items": [[sku, encode_decimal(quantity)] for sku, quantity in items],
        **request_fields,
        "named_taxes": True,
    }
    language = str(request_fields.get("language", ""))
    body |= legal_texts.build_event_fields(
        legal_texts.archive_current_texts(mailbox.tx, mailbox.context, seller, language)
    )
    body |= catalog_versions.build_event_fields(mailbox, seller)
    if seat == GUEST_SEAT:
        body["guest"] = True
    if price_limit is not None and (price_limit.shipping_method or price_limit.collector_id):
        body["requires_shipping"] = not price_limit.collector_id and not is_pickup_name(
            terms, price_limit.shipping_method
        )
    try:
        events.parse_event_kind(body)
        events.validate_private_fields(private)
    except ProtocolError as error:
        raise InvalidInputError(
            "Cannot place this order: {detail}.", detail=error.detail, code=error.reason.value
        ) from error
    thread_id = mailbox.create_thread_id(events.ORDER_MESSAGE_KIND, seller)
    if thread_subject:
        thread_id = messages.make_thread_id(
            events.ORDER_MESSAGE_KIND, mailbox.context.member_id, seller, thread_subject
        )
    earlier = mailbox.tx.messages.list_thread(thread_id) if thread_subject else []
    if thread_subject and not earlier and mailbox.tx.messages.is_thread_deleted(thread_id):
        thread_id = mailbox.create_thread_id(events.ORDER_MESSAGE_KIND, seller)
    if earlier and all(messages.decode_direct_message(data).body.get("items") != body["items"] for data in earlier):
        raise NodeError(
            "An order with other items was already placed under this reference. Start a new order.", status=409
        )
    if company_seed is not None:
        home_id = mailbox.context.member_id
        coop_id = mailbox.context.require_coop().origin_id
        body["company"] = sign_company_proof(company_seed, coop_id, seller, home_id, thread_id)
    limit = price_limit or PriceLimit(-1, "")
    limit = replace(limit, seen_lines=limit.seen_lines or _load_seen_lines(terms, body))
    save_authorization(mailbox.tx, thread_id, checkout_id, private, limit, payment_method)
    if earlier:
        mailbox.dispatch(events.ORDER_MESSAGE_KIND, thread_id)
        return thread_id
    mailbox.send(
        events.ORDER_MESSAGE_KIND,
        body,
        thread_id=thread_id,
        to=[messages.make_party_id(seller)],
        seat=seat,
        private=_select_early_details(body, private),
    )
    return thread_id


def _load_seen_lines(seller: SellerTerms, request: Mapping[str, Any]) -> tuple[QuoteLine, ...]:
    """Return the requested goods as this node shows them, if they are from another member's catalog."""
    skus = [sku for sku, _quantity in request["items"]]
    if "stops" in request:  # A route has no listing, and is never billed by final weight.
        return tuple(QuoteLine(sku=sku) for sku in skus)
    if seller.is_own or {GROUP_BUY, "offer", "rfq"} & request.keys():
        return ()
    return seen_goods.from_catalog(seller, skus)


def _select_early_details(request: Mapping[str, object], private: Mapping[str, Any]) -> dict[str, Any] | None:
    """Return the customer data that goes with a request. The rest is sent with the order.

    The VAT ID may affect the quoted tax, and a person who quotes needs to know for whom and where.
    """
    names = ("vat_id", "name", "shipping_address") if "rfq" in request else ("vat_id",)
    return {name: value for name, value in private.items() if name in names and value} or None


def _require_open(mailbox: MessageBox, terms: SellerTerms, request: Mapping[str, object]) -> None:
    """Raise NodeError during a seller's holiday, when their node may be off and could not say so."""
    if terms.holiday and terms.holiday.refuses(request, terms.now_ms) and not request.get("entered_by_seller"):
        name = mailbox.context.get_trading_names(mailbox.tx).get_name(terms.member_id)
        raise NodeError(terms.holiday.describe(name), status=409, code="seller_away")


def clean_note(note: str) -> str:
    """Return a buyer's note as it is sent. Raises InvalidInputError."""
    text = "\n".join(" ".join(line.split()) for line in note.strip().splitlines())
    if not text:
        return ""
    if len(text) > MAX_NOTE_CHARS:
        raise InvalidInputError("Shorten your note to {limit} characters.", limit=MAX_NOTE_CHARS)
    with sending.checking_input():
        events.parse_event_kind({"event": OrderEventKind.COMMENT.value, "text": text})
    return text


def save_authorization(
    tx: Transaction,
    thread_id: bytes,
    checkout_id: bytes,
    private: Mapping[str, Any],
    price_limit: PriceLimit,
    payment_method: str = "",
) -> PriceLimitRow:
    """Store the buyer's price limit, payment method and the customer data to send with the order."""
    private_json = json.dumps(dict(private), ensure_ascii=False)
    max_total_minor = min(price_limit.max_total_minor, MAX_PRICE_MINOR)  # no order total can be higher
    authorization = PriceLimitRow(
        thread_id,
        checkout_id,
        max_total_minor,
        price_limit.currency,
        price_limit.shipping_method,
        private_json,
        price_limit.collector_id,
        payment_method,
        price_limit.min_payment_days,
        json.dumps(price_limit.seen_lines),
    )
    tx.table(OrderTable).save_price_limit(authorization)
    return authorization


def advance_buyer_order(mailbox: MessageBox, thread_id: bytes, order: OrderState) -> None:
    """Take any automatic buyer-side action that the order's state requires."""
    authorization = mailbox.tx.table(OrderTable).get_price_limit(thread_id)
    if authorization is None:
        return
    if order.number or order.status in (OrderStatus.REJECTED, OrderStatus.CANCELED):
        _end_authorization(mailbox.tx, order, authorization)
    if (method_index := find_authorized_method(order, authorization)) is None:
        _report_stalled_order(mailbox, order, authorization)
        return
    is_share = GROUP_BUY in (order.request or {})  # a group buy share is binding until the group buy ends
    is_route = is_pickup_route(order)  # its module orders it once the stops have responded
    if is_share or (not is_route and is_request_recent(order, mailbox.context.env.now_ms())):
        place_order(mailbox, thread_id, order, method_index)
    else:
        _report_stalled_order(mailbox, order, authorization)


def _end_authorization(tx: Transaction, order: OrderState, authorization: PriceLimitRow) -> None:
    """Delete a price limit. Keep the email address of a guest whose order ended unplaced, to tell them so."""
    thread_id = authorization.thread_id
    tx.table(OrderTable).delete_price_limit(thread_id)
    contact = select_fields(json.loads(authorization.private), "email")
    if contact and order.placement is None and messages.get_party_seat(order.buyer) == GUEST_SEAT:
        # No message holds the address yet. It is erased with the rest of the checkout.
        save_authorization(tx, thread_id, authorization.cart_id, contact, PriceLimit(-1, ""))


def _report_stalled_order(mailbox: MessageBox, order: OrderState, authorization: PriceLimitRow) -> None:
    """Tell the seller, once per quote, that a guest who has checked out may not know that they must approve it."""
    has_checked_out = messages.is_guest_party(order.buyer) and authorization.max_total_minor >= 0
    if order.status is not OrderStatus.QUOTED or not has_checked_out or stalled_orders.find_notice(order):
        return
    if {GROUP_BUY, "stops", "joint_payment", "offer", "rfq"} & (order.request or {}).keys():
        return  # These have their own deadlines and prices.
    *_, request = iter_events(order, OrderEventKind.REQUEST_QUOTE)
    quote = mailbox.tx.messages.get(order.quote_id or b"")
    if quote is None or quote.at_ms - request.message.sent_at_ms < LATE_QUOTE_MS:
        return
    unlimited = msgspec.structs.replace(authorization, max_total_minor=MAX_PRICE_MINOR)
    method_index = find_authorized_method(order, unlimited)
    agreed = None
    if method_index is not None and is_request_recent(order, mailbox.context.env.now_ms()):
        agreed = stalled_orders.AgreedTotal(method_index, authorization.max_total_minor)
    contact = select_fields(json.loads(authorization.private), *stalled_orders.CONTACT_FIELDS)
    sending.send_event(mailbox, order, OrderSide.BUYER, stalled_orders.build_notice(order, agreed), contact or None)


def is_request_recent(order: OrderState, now_ms: int) -> bool:
    """Return whether the quote request is recent enough to order automatically, without asking the buyer again."""
    request = next(event.message for event in reversed(order.history) if event.kind is OrderEventKind.REQUEST_QUOTE)
    return now_ms - request.sent_at_ms <= PRICE_LIMIT_DAYS * DAY_MS


def has_limit_lapsed(order: OrderState, authorization: PriceLimitRow | None, now_ms: int) -> bool:
    """Return whether a quote awaits the buyer only because their request is too old to order automatically."""
    if authorization is None or find_authorized_method(order, authorization) is None:
        return False
    return GROUP_BUY not in (order.request or {}) and not is_request_recent(order, now_ms)


def describe_lapsed_limit(seller_name: str) -> Message:
    """Tell the buyer why an order for which `has_limit_lapsed` holds was not placed."""
    return Message(
        "{name} answered too late for your order to be placed automatically, so confirm it if you still want it.",
        name=seller_name,
    )


def find_payment_problem(order: OrderState, authorization: PriceLimitRow) -> Message | None:
    """Return why a quote cannot be ordered with the payment method that the buyer asked for, if so."""
    if order.quote is None or not authorization.payment_method:
        return None
    index = _find_requested_method(order, authorization)
    if index is not None:
        try:
            _choose_payment_method(order.quote, {"shipping_method": index}, authorization)
        except InvalidInputError as error:
            return error.message
    return None


def find_authorized_method(order: OrderState, authorization: PriceLimitRow) -> int | None:
    """Return the index of the shipping method to order with automatically, or None if the buyer must decide.

    The quote must match the request and its legal texts, offer the chosen payment method and day, and keep the limit.
    """
    if order.status is not OrderStatus.QUOTED or order.quote is None or order.request is None:
        return None
    if GROUP_BUY in order.request:
        # A change that reached the organizer after closing leaves an earlier request in force.
        is_authorized = order.currency == authorization.currency and any(
            group_buys.is_quote_within_limit(cast("RequestBody", event.body), order.quote)
            for event in iter_events(order, OrderEventKind.REQUEST_QUOTE)
        )
        return 0 if is_authorized else None
    if order.quote.get("unavailable") or not _has_wanted_quantities(order.quote, order.request, authorization):
        return None
    if list_changed_goods(order, authorization) or order.quote.get("legal") != order.request.get("legal"):
        return None
    method_index = _find_requested_method(order, authorization)
    if method_index is None or order.currency != authorization.currency:
        return None
    try:
        choice = _choose_payment_method(order.quote, {"shipping_method": method_index}, authorization)
        delivery_days.choose_date(order, method_index)
    except InvalidInputError:
        return None
    days = order.quote["payment_methods"][choice["payment_method"]].get("due_days", 0) if choice else 0
    is_within_limit = compute_quote_total(order.quote, method_index).total_minor <= authorization.max_total_minor
    return method_index if is_within_limit and days >= authorization.min_payment_days else None


def _find_requested_method(order: OrderState, authorization: PriceLimitRow) -> int | None:
    can_ship = _has_shipping_address(authorization) and authorization.collector_id is None
    index = find_shipping_method(order, authorization.shipping_method, can_ship=can_ship)
    if index is not None and authorization.collector_id is not None:
        return None if is_pickup_place((order.quote or {})["shipping_methods"][index]) else index
    if index is not None and can_ship and not authorization.shipping_method and delivery_days.get_wanted_day(order):
        # The delivery for that day is not offered, as below its minimum order. A pickup on no day is no substitute.
        is_pickup = (order.quote or {})["shipping_methods"][index]["kind"] == ShippingKind.PICKUP
        return None if is_pickup and get_quoted_days(order.quote, index) is None else index
    return index


def find_selected_method(order: OrderState, authorization: PriceLimitRow | None) -> int | None:
    """Return the index of the shipping method that the buyer chose earlier: 0 if none, and None if it is gone."""
    if order.quote is None or authorization is None:
        return 0
    if authorization.shipping_method and authorization.collector_id is None:
        return find_shipping_method(order, authorization.shipping_method)
    return _find_requested_method(order, authorization) if authorization.max_total_minor >= 0 else 0


def find_selected_payment(order: OrderState, authorization: PriceLimitRow | None) -> int | None:
    """Return the index of the payment method that applies unless the buyer chooses again, or None if they must."""
    placement: EventBody = {"shipping_method": find_selected_method(order, authorization) or 0}
    try:
        return _choose_payment_method(order.quote or {}, placement, authorization).get("payment_method")
    except InvalidInputError:
        return None


def choose_shipping_method(tx: Transaction, thread_id: bytes, order: OrderState, fields: Mapping[str, Any]) -> int:
    """Return the method that a buyer's approval names, or else their earlier choice. Raises InvalidInputError."""
    selected = find_selected_method(order, tx.table(OrderTable).get_price_limit(thread_id))
    index: int | None = fields.get("shipping_method", selected)
    if index is None:
        raise InvalidInputError("Your delivery method is no longer offered. Choose another.")
    return index


def list_changed_goods(order: OrderState, authorization: PriceLimitRow | None) -> list[Message]:
    """Return how the goods in an open quote differ from those that the buyer saw."""
    if authorization is None or order.status is not OrderStatus.QUOTED or order.quote is None:
        return []
    return seen_goods.list_changes(order.quote, _decode_seen_lines(authorization))


def _has_wanted_quantities(quote: QuoteBody, request: RequestBody, authorization: PriceLimitRow) -> bool:
    if "rfq" in request:  # Its items are placeholders. The buyer wants what they saw before `order_to_address`.
        request = {"items": [[line["sku"], line["quantity"]] for line in _decode_seen_lines(authorization)]}
    return quote_matches_request(quote, request)


def _decode_seen_lines(authorization: PriceLimitRow) -> list[QuoteLine]:
    return cast("list[QuoteLine]", json.loads(authorization.seen_lines or "[]"))


def _choose_payment_method(quote: QuoteBody, placement: EventBody, authorization: PriceLimitRow | None) -> EventBody:
    """Return the `payment_method` field for placing an order. Raises InvalidInputError."""
    if authorization is not None and authorization.collector_id is not None:
        placement = {**placement, "collector": authorization.collector_id}
    return payment_methods.choose_payment_method(
        quote, placement, authorization.payment_method if authorization else ""
    )


def is_waiting_for_stops(order: OrderState, authorization: PriceLimitRow) -> bool:
    """Return whether an order for a pickup route only awaits the responses of the sellers along the route."""
    return is_pickup_route(order) and find_authorized_method(order, authorization) is not None


def place_order(
    mailbox: MessageBox,
    thread_id: bytes,
    order: OrderState,
    method_index: int,
    extra_fields: Mapping[str, Any] | None = None,
    *,
    delivery_date: str = "",
) -> DirectMessage:
    """Place the quoted order with one of its shipping methods and the stored customer data.

    *extra_fields* are a person's choices. An automatic order has none, but may name one of the quote's days.

    Raises InvalidInputError for an unusable method, or ProtocolError if *extra_fields* is malformed.
    """
    methods = [] if order.quote is None else order.quote["shipping_methods"]
    if order.quote is None or type(method_index) is not int or not 0 <= method_index < len(methods):
        raise InvalidInputError("This shipping method is not part of the quote.")
    authorization = mailbox.tx.table(OrderTable).get_price_limit(thread_id)
    method = methods[method_index]
    if method["kind"] not in events.KINDS_WITHOUT_ADDRESS and not _has_shipping_address(authorization):
        raise InvalidInputError(
            "The shop has no shipping address for you. Choose pickup, or place a new order with an address."
        )
    assert order.quote_id is not None, "a quote always has a message ID"
    body: EventBody = {
        "quote": order.quote_id,
        "total_minor": compute_quote_total(order.quote, method_index).total_minor,
        **cast("EventBody", extra_fields or {}),  # validated below
        "shipping_method": method_index,
        "event": OrderEventKind.PLACE_ORDER.value,
    }
    if number := (order.request or {}).get("purchase_order_number"):
        body.setdefault("purchase_order_number", number)
    events.parse_event_kind(body)
    if authorization is not None and authorization.collector_id is not None:
        body["collector"] = authorization.collector_id
    if "collector" in body and (method["kind"] not in events.KINDS_WITHOUT_ADDRESS or is_pickup_place(method)):
        raise InvalidInputError("These goods are part of a combined delivery. Cancel it to have them sent separately.")
    body |= _choose_payment_method(order.quote, body, authorization)
    # A person may answer days later. An automatic order is in time if the request was, which the seller checks.
    offered = order if extra_fields is None else delivery_days.drop_closed_days(mailbox.tx, mailbox.context, order)
    if day := delivery_days.choose_date(offered, method_index, str(body.pop("delivery_date", delivery_date))):
        body["delivery_date"] = day
    private = {} if authorization is None else json.loads(authorization.private)
    if "text" in private:
        body.setdefault("text", events.DETACHED_TEXT)
    if method["kind"] == ShippingKind.PICKUP and not is_entered_by_seller(order):
        private.pop("shipping_address", None)
    elif method["kind"] in (ShippingKind.PICKUP, ShippingKind.NONE) and "shipping_address" in private:
        # Staff have entered it for the invoice, or it may decide the tax.
        private.setdefault("billing_address", private.pop("shipping_address"))
    if authorization is not None and extra_fields is not None:
        _remember_choices(mailbox.tx, authorization, order.quote, body)
    return sending.send_event(mailbox, order, OrderSide.BUYER, body, private or None)


def _remember_choices(tx: Transaction, authorization: PriceLimitRow, quote: QuoteBody, placement: EventBody) -> None:
    """Keep what the buyer has chosen by hand, in case the seller answers with yet another quote."""
    payment = select_payment_method(quote, placement)
    chosen = msgspec.structs.replace(
        authorization,
        shipping_method=quote["shipping_methods"][placement["shipping_method"]]["name"],
        payment_method=payment["name"] if payment else "",
    )
    tx.table(OrderTable).save_price_limit(chosen)


def list_unaddressed_methods(tx: Transaction, thread_id: bytes, order: OrderState) -> list[int]:
    """Return the indexes of an open quote's shipping methods for which a member has yet to give an address."""
    if order.status is not OrderStatus.QUOTED or order.quote is None or messages.is_guest_party(order.buyer):
        return []
    authorization = tx.table(OrderTable).get_price_limit(thread_id)
    if authorization is None or authorization.collector_id or _has_shipping_address(authorization):
        return []
    methods = enumerate(order.quote["shipping_methods"])
    return [index for index, method in methods if method["kind"] not in events.KINDS_WITHOUT_ADDRESS]


def order_to_address(
    mailbox: MessageBox, thread_id: bytes, order: OrderState, placement: EventBody, address: PostalAddress | None
) -> None:
    """Order by one of `list_unaddressed_methods`, by default to the member's own address. Raises InvalidInputError.

    Tax and shipping depend on the address, so the seller's node quotes again. The order follows automatically unless
    the new quote is worse.
    """
    authorization = mailbox.tx.table(OrderTable).get_price_limit(thread_id)
    assert authorization is not None, "the caller has checked it"
    quote = order.quote or {}
    private = json.loads(authorization.private)
    entered = omit_fields(private, "text") | {"shipping_address": msgspec.to_builtins(address)}
    customer = customers.prepare_customer(mailbox, entered, is_guest=False)
    if customer.shipping_address is None:
        raise InvalidInputError("Enter a shipping address, or choose pickup.")
    private |= msgspec.to_builtins(customer)
    index = placement["shipping_method"]
    total_minor = compute_quote_total(quote, index).total_minor
    choice = _choose_payment_method(quote, placement, authorization)
    payment = quote["payment_methods"][choice["payment_method"]] if choice else None
    days = payment.get("due_days", 0) if payment else 0
    limit = PriceLimit(
        total_minor,
        order.currency,
        quote["shipping_methods"][index]["name"],
        min_payment_days=days,
        seen_lines=seen_goods.from_lines(quote["lines"]),
    )
    save_authorization(mailbox.tx, thread_id, authorization.cart_id, private, limit, payment["name"] if payment else "")
    seller = SellerTerms(mailbox.tx, mailbox.context, messages.get_party_member_id(order.seller))
    body: dict[str, Any] = {
        **omit_fields(order.request or {}, "postcode", "region"),
        **customers.build_tax_destination(seller, customer.shipping_address, is_pickup=False),
        **select_fields(placement, "purchase_order_number"),
        "requires_shipping": True,
    }
    if day := delivery_days.choose_date(order, index, placement.get("delivery_date", "")):
        body["delivery_date"] = day
    with sending.checking_input():
        events.validate_private_fields(private)
        sending.send_event(mailbox, order, OrderSide.BUYER, body, _select_early_details(body, private))


def find_shipping_method(order: OrderState, name: str, *, can_ship: bool = True) -> int | None:
    """Return the index of the quote's shipping method called *name*, or None if there is none.

    Without a name, choose the cheapest delivery method, or else pickup at the shop. Without *can_ship*, only pickup is
    considered.
    """
    assert order.quote is not None, "shipping methods come from the quote"
    methods = order.quote["shipping_methods"]
    usable = [n for n, method in enumerate(methods) if can_ship or method["kind"] in events.KINDS_WITHOUT_ADDRESS]
    if name:
        return next((n for n in usable if methods[n]["name"] == name), None)
    usable = [n for n in usable if not is_pickup_place(methods[n])]
    return min(usable, key=lambda n: (methods[n]["kind"] == ShippingKind.PICKUP, methods[n]["fee_minor"]), default=None)


def _has_shipping_address(authorization: PriceLimitRow | None) -> bool:
    return authorization is not None and "shipping_address" in json.loads(authorization.private)
