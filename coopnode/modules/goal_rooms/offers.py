"""Offers in a goal room: quotes at negotiated prices (`shop.orders.offers`) that the buyer accepts by ordering.

Other participants cannot read the order, so the seller's node posts its number and status to the offer.
"""

from __future__ import annotations

import logging
import re
from dataclasses import replace
from itertools import count

import msgspec

from coopnode.common.country_defaults import has_net_prices
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message, _
from coopnode.common.money import format_minor, parse_money, parse_tax_rate_input
from coopnode.modules.goal_rooms import parsing, service
from coopnode.modules.goal_rooms.actions import ChangeDict, RoomActor, edit_item
from coopnode.modules.goal_rooms.parsing import ActionInput, get_line, get_text, require_text
from coopnode.modules.goal_rooms.service import MEMBER_SEAT
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.state.vault import derive_secret
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import decode_decimal
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.goal_rooms.changes import OFFER
from coopnode.protocol.goal_rooms.models import GoalRoom, RoomItem, is_visitor_party
from coopnode.protocol.messaging.messages import get_party_member_id, get_party_seat, is_guest_party, make_party_id
from coopnode.protocol.orders.bodies import QuoteBody, QuotedPayment, QuotedShipping, RequestBody
from coopnode.protocol.orders.totals import OrderTotal
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.protocol.treasury.statements import is_central_billing_enabled
from coopnode.shop.cart import checkout
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders import notifications, offers
from coopnode.shop.orders.buyer_automation import GUEST_SEAT
from coopnode.shop.orders.customer_accounts import get_accounts
from coopnode.shop.orders.offer_schemas import OfferItem, SellerOffer
from coopnode.shop.orders.tables.offers import OfferTable
from coopnode.shop.payments import methods
from coopnode.shop.payments.status import DOOR, get_method_kind
from coopnode.shop.payments.views import describe_payment_method

log = logging.getLogger(__name__)
DEFAULT_VALID_DAYS = 30
VOID_STATUSES = frozenset({OrderStatus.REJECTED.value, OrderStatus.CANCELED.value})
"""An offer whose order has one of these statuses can be accepted again."""
ADDRESS_FIELDS = ("street", "postcode", "city", "region", "country")
_LINE = re.compile(r"(?P<item>.+): (?:(?P<quantity>[^ ]+) x )?(?P<price>[^:+]+?)(?: \+ ?(?P<tax>[^:+]+))?")


def add_offer(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Make a binding offer. Each line names one of the member's SKUs, or describes something that is not listed."""
    tx = actor.mailbox.tx
    context = actor.mailbox.context
    if is_visitor_party(actor.party) or make_party_id(context.member_id) == actor.room.buyer:
        raise InvalidInputError("Only a member of the co-op other than the buyer can make an offer.")
    terms = SellerTerms(tx, context, context.member_id)
    items = list[OfferItem]()
    currency = ""
    is_net = has_net_prices(get_shop_country(tx, context))
    for row in parsing.get_rows(form, "lines", _LINE, "Training: 2 x 1500 EUR + 19%"):
        name = " ".join(require_text(row, "item", Message("Describe your offer.")).split())
        listing = terms.get_listing(name)
        price_minor, line_currency = parse_money(
            get_text(row, "price"), currency or (listing or {}).get("currency", "")
        )
        if line_currency != (currency := currency or line_currency):
            raise InvalidInputError("An offer needs exactly one currency. Make a separate offer for each.")
        tax_bp = parse_tax_rate_input(row["tax"]) if get_text(row, "tax") else None
        if isinstance(tax_bp, str):
            raise InvalidInputError("Enter a tax rate with at most two decimals.")
        if listing is not None and tax_bp is not None:
            raise InvalidInputError("'{sku}' is taxed as in your catalog. Leave its tax rate empty.", sku=name)
        quantity = decode_decimal(parsing.parse_decimal(get_text(row, "quantity") or "1"))
        sku = name if listing is not None else f"offer-line-{len(items) + 1}"
        tax_included = tax_bp is None and not is_net
        items.append(OfferItem(sku, quantity, price_minor, name, tax_bp, tax_included, not get_text(form, "shipping")))
    fee_minor, fee_currency = parse_money(fee, currency) if (fee := get_text(form, "shipping")) else (None, currency)
    if fee_currency != currency:
        raise InvalidInputError("An offer needs exactly one currency. Make a separate offer for each.")
    last_day_ms = (
        parsing.get_date_ms(form, "expires", actor.now_ms) or (actor.now_ms // DAY_MS + DEFAULT_VALID_DAYS) * DAY_MS
    )
    offer = offers.create_offer(
        tx,
        context,
        items,
        buyer=actor.room.buyer,
        until_ms=last_day_ms + DAY_MS - 1,
        currency=currency,
        shipping_fee_minor=fee_minor,
        is_shipping_net=is_net,
        payment=_parse_payment(actor, form, currency),
    )
    change = actor.add_item(OFFER, {"quote": msgspec.json.encode(offer), "text": get_text(form, "text")})
    tx.table(GoalRoomTable).add_offer(actor.room.room_id, change["key"], bytes.fromhex(offer.id))
    return [change]


def _parse_payment(actor: RoomActor, form: ActionInput, currency: str) -> QuotedPayment | None:
    """Return an offer's payment terms, by default the seller's usual ones. None stands for the monthly statement."""
    tx = actor.mailbox.tx
    context = actor.mailbox.context
    buyer = actor.room.buyer
    name = get_line(form, "payment")
    days = get_text(form, "payment_days")
    if not is_guest_party(buyer) and is_central_billing_enabled(context.require_state().policy):
        if name or days:
            raise InvalidInputError("Members pay through the monthly statement. Leave the payment terms empty.")
        return None
    own = (
        methods.list_offer_methods(tx) if name or days else methods.load_payment_methods(tx) or methods.DEFAULT_METHODS
    )
    account = (
        None if is_guest_party(buyer) else get_accounts(tx).find_terms(context.member_id, get_party_member_id(buyer))
    )
    own = [method for method in own if method.kind != DOOR]  # An offer has shipping of its own.
    own = methods.filter_methods(own, currency, is_guest=is_guest_party(buyer), can_collect=True)
    own = sorted(methods.apply_trade_terms(own, account, currency), key=lambda method: method.kind == "pickup")
    quoted = [methods.build_confirmed_offer(tx, context, method) for method in own]
    delivery: QuotedShipping = {"name": "", "kind": "ship" if get_text(form, "shipping") else "pickup", "fee_minor": 0}
    quote: QuoteBody = {"payment_methods": quoted, "shipping_methods": [delivery]}
    choice = methods.choose_payment_method(quote, {"shipping_method": 0}, name or ("invoice" if days else ""))
    method = quoted[choice["payment_method"]]
    if days and (method["kind"] != "invoice" or not re.fullmatch("[0-9]{1,3}", days) or int(days) > 365):
        raise InvalidInputError("Enter 0 to 365 days to pay, and only for payment by invoice.")
    return {"name": method["name"], "kind": method["kind"], "due_days": int(days or method.get("due_days", 0))}


def describe_payment(offer: SellerOffer) -> str:
    """Return an offer's payment terms in words."""
    if offer.payment is None:
        return _("Monthly statement")
    return describe_payment_method(offer.payment["name"], get_method_kind(offer.payment), offer.payment.get("due_days"))


def decode_quote(item: RoomItem) -> SellerOffer | None:
    """Return the prices of an offer, or None if its author's node has written invalid ones."""
    try:
        offer = msgspec.json.decode(item.get("quote"), type=SellerOffer)
        offers.validate_offer(offer)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError, InvalidInputError):
        return None
    return None if is_visitor_party(item.author) else offer


def estimate_total(
    tx: Transaction, context: NodeContext, room: GoalRoom, item: RoomItem, offer: SellerOffer
) -> OrderTotal:
    """Return an offer's total with the tax at the buyer's shop. A guest's address is unknown until they accept."""
    destination: RequestBody = {}
    if not is_guest_party(room.buyer):
        destination = SellerTerms(tx, context, get_party_member_id(room.buyer)).tax_origin.to_destination()
    return offers.estimate_total(SellerTerms(tx, context, get_party_member_id(item.author)), offer, destination)


def accept_offer(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Order an offer as the buyer, at the `total` that they saw. A guest enters their contact details."""
    tx = actor.mailbox.tx
    context = actor.mailbox.context
    room = actor.room
    item = parsing.resolve_item(room, get_text(form, "key"), OFFER)
    is_guest = is_guest_party(actor.party)
    if actor.party != room.buyer:
        raise InvalidInputError("Only the buyer can accept an offer.")
    offer = decode_quote(item)
    repeatable = find_checkout(tx, context, room.room_id, item)
    if repeatable.order is not None:
        return []  # A double submission.
    if offer is None or has_lapsed(room, item) or offer.until_ms < actor.now_ms or is_taken(item) or room.outcome:
        raise InvalidInputError("This offer can no longer be accepted. Ask the seller for a new one.")
    seen = get_text(form, "total")
    total_minor = estimate_total(tx, context, room, item, offer).total_minor
    total = (total_minor, offer.currency)
    if seen != format_minor(*total) and parse_money(seen) != total:  # Its author can edit an offer.
        raise InvalidInputError(
            "The offer's total is {total}. Review it and accept it again.", total=format_minor(*total)
        )
    if "terms" in form and get_text(form, "terms") != describe_payment(offer):
        raise InvalidInputError("The payment terms have changed. Review the offer and accept it again.")
    customer: dict[str, object] = {name: get_line(form, name) for name in ("name", "email") if get_text(form, name)}
    if is_guest and len(customer) < 2:
        raise InvalidInputError("Enter your name and email address for the order.")
    if address := {name: get_line(form, name) for name in ADDRESS_FIELDS if get_text(form, name)}:
        customer["shipping_address"] = address
    elif is_guest and offer.delivery is not None:
        raise InvalidInputError("This offer needs a shipping address.")
    draft = checkout.SellerOrderDraft.from_offer(get_party_member_id(item.author), offer, total_minor)
    draft = replace(draft, thread_subject=repeatable.thread_subject)
    drafts = [draft if offer.payment else replace(draft, payment_method="monthly statement")]  # rules out any other
    token = repeatable.access_token
    checkout.check_out(tx, context, token, drafts, customer, {}, seat=GUEST_SEAT if is_guest else MEMBER_SEAT)
    notifications.save_access_token(tx, context, checkout.hash_access_token(token), token)
    return []


def has_lapsed(room: GoalRoom, item: RoomItem) -> bool:
    """Return whether an offer was deleted, or its author has left and so can no longer delete it."""
    return not item.is_visible or room.get_active_participant(item.author) is None


def is_taken(item: RoomItem) -> bool:
    """Return whether the seller has reported a valid order for an offer."""
    return item.get("status", OrderStatus.CANCELED.value) not in VOID_STATUSES


def find_checkout(tx: Transaction, context: NodeContext, room_id: bytes, item: RoomItem) -> checkout.RepeatableCheckout:
    """Return the checkout with which this node orders an offer. It has an order only if there is a valid one."""
    for attempt in count():
        key = derive_secret(context.keys, f"order {attempt} of offer {item.key.hex()} in {room_id.hex()}")[:28]
        repeatable = checkout.find_repeatable_checkout(tx, context, get_party_member_id(item.author), key)
        if repeatable.order is None or repeatable.order.status not in VOID_STATUSES:
            break
    return repeatable


def withdraw_lapsed_offers(tx: Transaction, room: service.LoadedRoom) -> None:
    """Withdraw this member's offers that have lapsed in a room, unless they have been ordered."""
    for key, offer_id in tx.table(GoalRoomTable).list_offers(room.room_id):
        item = room.room.items.get(key)
        row = tx.table(OfferTable).get(offer_id)
        if item and row and has_lapsed(room.room, item) and offers.get_accepting_order(tx, row) is None:
            offers.withdraw_offer(tx, offer_id)


def post_order_updates(mailbox: MessageBox) -> None:
    """Post each status change of an order to the offer that it accepted, once."""
    if not mailbox.can_auto_reply:  # After a restore, the updates may already have been posted.
        return
    for room_id, key, number, status in mailbox.tx.table(GoalRoomTable).list_changed_offers():
        mailbox.tx.table(GoalRoomTable).set_offer_status(room_id, key, status)
        loaded, _ = service.load_room(mailbox.tx, room_id)
        if loaded is None or key not in loaded.room.items or not loaded.can_edit(loaded.room.items[key].author):
            continue
        try:
            item = loaded.room.items[key]
            service.append_entry(
                mailbox, loaded, edit_item(item, number=number, status=status), seat=get_party_seat(item.author)
            )
        except NodeError as error:  # Over quota or removed, which must not block message delivery.
            log.warning("Could not post an order update to room %s: %s", room_id.hex(), error)
