"""Offers in a goal room: quotes at negotiated prices (`shop.orders.offers`) that the buyer accepts by ordering.

Other participants cannot read the order, so the seller's node posts its number and status to the offer.
"""

from __future__ import annotations

import logging
import re
from dataclasses import replace
from hashlib import sha256
from itertools import count
from typing import Any

import msgspec

from coopnode.common.email_addresses import parse_email
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.i18n import Message, _
from coopnode.common.money import format_minor, parse_money
from coopnode.modules.goal_rooms import confirmations, parsing, service
from coopnode.modules.goal_rooms.actions import ChangeDict, RoomActor, edit_item
from coopnode.modules.goal_rooms.parsing import ActionInput, get_line, get_text, require_text
from coopnode.modules.goal_rooms.service import MEMBER_SEAT
from coopnode.modules.goal_rooms.steps import VOID_STATUSES, is_taken
from coopnode.modules.goal_rooms.tables import GoalRoomTable, RoomGuestRow
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import derive_past_secret
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import decode_decimal
from coopnode.protocol.goal_rooms.changes import OFFER
from coopnode.protocol.goal_rooms.models import GoalRoom, RoomItem, is_visitor_party
from coopnode.protocol.messaging.messages import get_party_member_id, get_party_seat, is_guest_party, make_party_id
from coopnode.protocol.orders.bodies import RequestBody
from coopnode.protocol.orders.events import validate_private_fields
from coopnode.protocol.orders.totals import OrderTotal
from coopnode.shop.cart import business_orders, checkout
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders import notifications, offers
from coopnode.shop.orders.buyer_automation import GUEST_SEAT
from coopnode.shop.orders.customers import prepare_customer
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.offer_forms import OfferLineInput, OfferTermsInput, build_fields, submit_offer, suggest_fields
from coopnode.shop.orders.offer_schemas import SellerOffer
from coopnode.shop.orders.sending import checking_input
from coopnode.shop.orders.tables.offers import OfferTable
from coopnode.shop.orders.tables.order_rows import move_checkout
from coopnode.shop.orders.tables.orders import OrderRow
from coopnode.shop.payments.status import PREPAID_KINDS, get_method_kind
from coopnode.shop.payments.views import describe_payment_method

log = logging.getLogger(__name__)
ADDRESS_FIELDS = ("street", "postcode", "city", "region", "country")
CUSTOMER_FIELDS = ("name", "email", "company", "vat_id", *ADDRESS_FIELDS)
_LINE = re.compile(r"(?P<item>.+): (?:(?P<quantity>[^ ]+) x )?(?P<price>[^:+]+?)(?: \+ ?(?P<tax>[^:+]+))?")


class Acceptance(msgspec.Struct, frozen=True):
    """An offer that the buyer may order as they saw it, and the order for it."""

    item: RoomItem
    offer: SellerOffer
    total_minor: int
    access_token: str
    draft: checkout.SellerOrderDraft


def add_offer(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Make a binding offer, which replaces the one with `key`. A line names a SKU, or something that is not listed."""
    tx = actor.mailbox.tx
    context = actor.mailbox.context
    if is_visitor_party(actor.party) or make_party_id(context.member_id) == actor.room.buyer:
        raise InvalidInputError("Only a member of the co-op other than the buyer can make an offer.")
    replaced = parsing.resolve_item(actor.room, key, OFFER) if (key := get_text(form, "key")) else None
    if replaced is not None and replaced.author != actor.party:
        raise InvalidInputError("You can revise only your own offers. Make a new one instead.")
    terms = OfferTermsInput(**{name: get_text(form, name) for name in OfferTermsInput.__struct_fields__})
    lines = []
    for number, row in enumerate(parsing.get_rows(form, "lines", _LINE, "Training: 2 x 1500 EUR + 19%"), 1):
        name = " ".join(require_text(row, "item", Message("Describe your offer.")).split())
        line = OfferLineInput(
            number=number,
            sku=name,
            title=name,
            quantity=decode_decimal(parsing.parse_decimal(get_text(row, "quantity") or "1")),
            price=get_text(row, "price"),
            tax=get_text(row, "tax"),
            is_service=not terms.shipping,
        )
        lines.append(line)
    previous = None if replaced is None else decode_quote(replaced)
    offer = submit_offer(
        tx, context, lines, msgspec.structs.replace(terms, text=""), buyer=actor.room.buyer, replaces=previous
    )
    change = actor.add_item(OFFER, {"quote": msgspec.json.encode(offer), "text": terms.text})
    tx.table(GoalRoomTable).add_offer(actor.room.room_id, change["key"], bytes.fromhex(offer.id))
    return [change] if replaced is None else [edit_item(replaced, deleted=True), change]


def build_offer_form(tx: Transaction, context: NodeContext, room: GoalRoom, key: str) -> dict[str, str]:
    """Return the form that revises this member's offer with *key*, or else the one for a new offer."""
    terms = SellerTerms(tx, context, context.member_id)
    for item in room.iter_goal_items(OFFER):
        is_own = get_party_member_id(item.author) == context.member_id
        if item.key.hex() == key and is_own and (offer := decode_quote(item)):
            rows = {sku: row for row, (sku, _quantity) in enumerate(offer.items)}
            return build_fields(terms, offer, rows) | {"key": key, "text": item.get("text", "")}
    return suggest_fields(terms, {}, _get_destination(tx, context, room))


def describe_payment(offer: SellerOffer) -> str:
    """Return an offer's payment terms in words."""
    if offer.payment is None:
        return _("Monthly statement")
    return describe_payment_method(offer.payment["name"], get_method_kind(offer.payment), offer.payment.get("due_days"))


def needs_prepayment(offer: SellerOffer, order: OrderRow) -> bool:
    """Return whether the buyer has yet to pay an offer's order in advance, also before the seller has confirmed it."""
    if order.number:
        return order.display_status == "awaiting_payment"
    return offer.payment is not None and offer.payment["kind"] in PREPAID_KINDS and order.payment_status != "paid"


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
    seller = SellerTerms(tx, context, get_party_member_id(item.author))
    return offers.estimate_total(seller, offer, _get_destination(tx, context, room))


def _get_destination(tx: Transaction, context: NodeContext, room: GoalRoom) -> RequestBody:
    if is_guest_party(room.buyer):
        return {}
    return SellerTerms(tx, context, get_party_member_id(room.buyer)).tax_origin.to_destination()


def accept_offer(actor: RoomActor, form: ActionInput) -> list[ChangeDict]:
    """Order an offer as the buyer, if it is as they saw it. A guest enters their contact details.

    If this node sends email, a guest gets a link instead, and orders with the `confirmation` in it.
    """
    tx = actor.mailbox.tx
    context = actor.mailbox.context
    guest = _find_guest(actor)
    if code := get_text(form, "confirmation"):
        if guest is None or (confirmed := confirmations.read_code(context, guest, code)) is None:
            raise InvalidInputError("This link has expired. Accept the offer again to get a new one.")
        form = {**form, **confirmed}
    acceptance = prepare_acceptance(actor, form, is_confirmed=bool(code))
    if acceptance is None:
        return []
    customer = parse_customer(actor, form, acceptance.offer)
    if guest is not None and context.config.smtp_server and not code:
        fields = {name: get_line(form, name) for name in CUSTOMER_FIELDS} | {
            "key": acceptance.item.key.hex(),
            "total": format_minor(acceptance.total_minor, acceptance.offer.currency),
            "email": customer["email"],
            "fingerprint": compute_fingerprint(acceptance.item),
        }
        confirmations.request_confirmation(tx, context, guest, fields)
    else:
        place_order(actor, acceptance, customer, is_confirmed=bool(code))
    return []


def prepare_acceptance(actor: RoomActor, form: ActionInput, *, is_confirmed: bool) -> Acceptance | None:
    """Return the order for the offer with `key`, or None after a double submission. Raises InvalidInputError.

    *is_confirmed* says whether a guest has proved that the `email` is theirs.
    """
    tx = actor.mailbox.tx
    context = actor.mailbox.context
    room = actor.room
    item = parsing.resolve_item(room, get_text(form, "key"), OFFER)
    if actor.party != room.buyer:
        raise InvalidInputError("Only the buyer can accept an offer.")
    offer = decode_quote(item)
    repeatable = find_checkout(tx, context, room.room_id, item)
    if repeatable.order is not None:
        return None
    if _awaits_approval(tx, repeatable):
        raise InvalidInputError("The order for this offer already awaits approval. See your company's orders.")
    if offer is None or has_lapsed(room, item) or offer.until_ms < actor.now_ms or is_taken(item) or room.outcome:
        raise InvalidInputError("This offer can no longer be accepted. Ask the seller for a new one.")
    total_minor = estimate_total(tx, context, room, item, offer).total_minor
    _require_as_seen(form, item, offer, (total_minor, offer.currency))
    guest = _find_guest(actor)
    if guest and guest.email and parse_email(get_line(form, "email")).lower() not in ("", guest.email.lower()):
        raise InvalidInputError("Order with {email}, the address to which this room belongs.", email=guest.email)
    draft = checkout.SellerOrderDraft.from_offer(get_party_member_id(item.author), offer, total_minor)
    note = _describe_origin(actor, guest, is_confirmed=is_confirmed)
    draft = replace(draft, thread_subject=repeatable.thread_subject, note=note)
    if not offer.payment:
        draft = replace(draft, payment_method="monthly statement")  # rules out any other
    return Acceptance(item, offer, total_minor, repeatable.access_token, draft)


def place_order(actor: RoomActor, acceptance: Acceptance, customer: dict[str, Any], *, is_confirmed: bool) -> None:
    """Send the order of a member or a person. Raises NodeError."""
    tx = actor.mailbox.tx
    context = actor.mailbox.context
    token = acceptance.access_token
    guest = _find_guest(actor)
    checkout.check_out(
        tx,
        context,
        token,
        [acceptance.draft],
        customer,
        {"language": guest.language} if guest and guest.language else {},
        seat=GUEST_SEAT if is_guest_party(actor.party) else MEMBER_SEAT,
        verified_email=customer["email"].lower() if is_confirmed else "",
    )
    notifications.save_access_token(tx, context, checkout.hash_access_token(token), token)


def _find_guest(actor: RoomActor) -> RoomGuestRow | None:
    return actor.mailbox.tx.table(GoalRoomTable).get_guest_by_seat(actor.room.room_id, get_party_seat(actor.party))


def compute_fingerprint(item: RoomItem) -> str:
    """Return a hash of everything that an offer says, and of who says it."""
    return sha256(msgspec.msgpack.encode([item.author, item.get("quote"), item.get("text", "")])).hexdigest()[:32]


def _require_as_seen(form: ActionInput, item: RoomItem, offer: SellerOffer, total: tuple[int, str]) -> None:
    seen = get_text(form, "total")
    if seen != format_minor(*total) and parse_money(seen) != total:  # The tax rates are not part of the offer.
        raise InvalidInputError(
            "The offer's total is {total}. Review it and accept it again.", total=format_minor(*total)
        )
    if fingerprint := get_text(form, "fingerprint"):
        is_as_seen = fingerprint == compute_fingerprint(item)
    else:  # Clients of release 0.3 send none. An honest seller revises an offer under a new key.
        has_terms = "terms" not in form or get_text(form, "terms") == describe_payment(offer)
        is_as_seen = has_terms and item.edited_fields.isdisjoint(("quote", "text"))
    if not is_as_seen:
        raise InvalidInputError("The offer's terms have changed. Review it in the room and accept it there.")


def _describe_origin(actor: RoomActor, guest: RoomGuestRow | None, *, is_confirmed: bool) -> str:
    """Return the note for an order that the host's staff could have placed, or else ""."""
    if guest is None or (is_confirmed and guest.email and not guest.is_email_from_link):
        return ""
    context = actor.mailbox.context
    return _(
        "Ordered through a room link that the staff of {name} can also use. Not confirmed through a known address.",
        name=context.get_trading_names(actor.mailbox.tx).get_name(context.member_id),
    )


def parse_customer(actor: RoomActor, form: ActionInput, offer: SellerOffer) -> dict[str, Any]:
    """Return the buyer's details. They are checked now, so that a confirmation does not fail because of them."""
    is_guest = is_guest_party(actor.party)
    guest = _find_guest(actor)
    email = parse_email(get_line(form, "email")) or (guest.email if guest else "")
    customer: dict[str, Any] = {"name": get_line(form, "name"), "email": email}
    if is_guest and not all(customer.values()):
        raise InvalidInputError("Enter your name and email address for the order.")
    if address := {name: get_line(form, name) for name in ADDRESS_FIELDS if get_text(form, name)}:
        customer["shipping_address"] = address
    if company := get_line(form, "company"):
        customer["name"] = company
    if vat_id := get_line(form, "vat_id"):
        customer["vat_id"] = vat_id
    if company and address:  # The invoice needs it even if nothing is shipped.
        customer["billing_address"] = address
    details = prepare_customer(actor.mailbox, customer, is_guest=is_guest)
    if is_guest and offer.delivery is not None and details.shipping_address is None:
        raise InvalidInputError("This offer needs a shipping address.")
    with checking_input():
        validate_private_fields(msgspec.to_builtins(details))
    return customer


def has_lapsed(room: GoalRoom, item: RoomItem) -> bool:
    """Return whether an offer was deleted, or its author has left and so can no longer delete it."""
    return not item.is_visible or room.get_active_participant(item.author) is None


def find_checkout(tx: Transaction, context: NodeContext, room_id: bytes, item: RoomItem) -> checkout.RepeatableCheckout:
    """Return the checkout with which this node orders an offer. It has an order only if there is a valid one."""
    return list_checkouts(tx, context, room_id, item)[-1]


def list_checkouts(
    tx: Transaction, context: NodeContext, room_id: bytes, item: RoomItem
) -> list[checkout.RepeatableCheckout]:
    """Return the checkouts that may have been used for an offer, followed by the one of `find_checkout`."""
    checkouts = []
    seller = get_party_member_id(item.author)
    for seed in reversed(context.keys.vault_seeds):  # The offer may have been accepted before a key recovery.
        for attempt in count():
            key = derive_past_secret(seed, f"order {attempt} of offer {item.key.hex()} in {room_id.hex()}")[:28]
            repeatable = checkout.find_repeatable_checkout(tx, context, seller, key)
            checkouts.append(repeatable)
            if repeatable.order is None or repeatable.order.status not in VOID_STATUSES:
                break
        is_newest = seed == context.keys.vault_seeds[0]
        if is_newest or repeatable.order is not None or _awaits_approval(tx, repeatable):
            break
    return checkouts


def _awaits_approval(tx: Transaction, repeatable: checkout.RepeatableCheckout) -> bool:
    return repeatable.thread_subject in (business_orders.list_unapproved_orders.run_until_result(tx) or {})


def replace_order_links(tx: Transaction, context: NodeContext, room: GoalRoom) -> None:
    """Revoke the links to the orders of a buyer who is this node's guest. The room shows the new ones."""
    for item in room.items.values():
        row = find_checkout(tx, context, room.room_id, item).order if item.kind == OFFER else None
        if row is None or row.cart_id is None:
            continue
        order = reduce_thread(load_thread(tx, row.thread_id))
        if order is None or "company" in (order.request or {}):  # A company's purchase is filed under its link.
            continue
        token = checkout.generate_access_token(context.env)
        checkout_id = checkout.hash_access_token(token)
        move_checkout(tx, row.cart_id, checkout_id)
        notifications.save_access_token(tx, context, checkout_id, token)


def withdraw_lapsed_offers(tx: Transaction, room: service.LoadedRoom) -> None:
    """Withdraw this member's offers that have lapsed in a room, unless they have been ordered."""
    for key, offer_id in tx.table(GoalRoomTable).list_offers(room.room_id):
        item = room.room.items.get(key)
        row = tx.table(OfferTable).get(offer_id)
        if item and row and has_lapsed(room.room, item) and offers.get_accepting_order(tx, row) is None:
            offers.withdraw_offer(tx, offer_id)


def revoke_user_offers(tx: Transaction, context: NodeContext, username: str) -> None:
    """End the offers that a user has made. Their orders stay, but cannot be placed again once canceled."""
    for room_id, key, offer_id in tx.table(GoalRoomTable).list_offers_by_user(username):
        # This holds even if the room cannot be written to.
        tx.table(OfferTable).set_expiry(offer_id, 0)
        row = tx.table(OfferTable).get(offer_id)
        loaded, _ = service.load_room(tx, room_id)
        if row is None or loaded is None or offers.get_accepting_order(tx, row) is not None:
            continue
        item = loaded.room.items.get(key)
        if item is None or not item.is_visible or not loaded.can_edit(item.author):
            continue
        if item.goal_number != loaded.room.goal_number:
            continue
        try:
            deletion = edit_item(item, deleted=True)
            service.append_entry(MessageBox(tx, context), loaded, deletion, seat=get_party_seat(item.author))
        except NodeError as error:  # It must not block the user's removal.
            log.warning("Could not delete an offer in room %s: %s", room_id.hex(), error)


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
