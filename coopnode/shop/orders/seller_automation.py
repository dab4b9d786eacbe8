"""Automatic seller-side order handling: send quotes and accept orders.

Quotes follow the seller's published terms and never exceed stock. Actions depend on the order's state, not on the
incoming message, so they are safe to repeat after a crash.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import cast

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.p2p.messaging.send_receive import MessageBox, require_can_send
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import Quantity, encode_decimal
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import scheduled_effects
from coopnode.protocol.messaging.messages import get_party_member_id, is_guest_party
from coopnode.protocol.orders import cancellations
from coopnode.protocol.orders import reducer as order_reducer
from coopnode.protocol.orders.bodies import EventBody, QuoteBody, QuoteLine, select_fields
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.group_buys import is_group_buy_share
from coopnode.protocol.orders.models import OrderState, sum_by_sku
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.protocol.treasury import statements
from coopnode.shop.buyers.guests import blocklist, expiry, limits
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.discounts import codes
from coopnode.shop.discounts.destinations import require_confirmed
from coopnode.shop.invoices import issuing
from coopnode.shop.invoices.settings import load_taxing_terms
from coopnode.shop.legal import texts as legal_texts
from coopnode.shop.orders import (
    automatic_texts,
    customer_accounts,
    customers,
    hooks,
    loading,
    notifications,
    offers,
    pricing,
    reservations,
    sending,
    tax_exemptions,
    treasury_reporting,
    uncollected,
)
from coopnode.shop.orders.amendments import crossings, goodwill, repricing, substitutes
from coopnode.shop.orders.amendments.drafts import can_mark_down
from coopnode.shop.orders.hooks import LocalOrder
from coopnode.shop.orders.loading import is_pickup_route
from coopnode.shop.orders.numbering import ORDER_SERIES, advance_counters, allocate_number
from coopnode.shop.orders.quotes import SOLD_OUT, QuoteDraft
from coopnode.shop.payments import details_email, joint, providers, revocation, withheld_details
from coopnode.shop.payments import methods as payment_methods
from coopnode.shop.payments.status import is_entered_by_seller, is_on_account, is_settled_separately, iter_events
from coopnode.shop.shipping import delivery_days
from coopnode.shop.taxes.held_orders import lacks_tax, require_tax

QUOTE_TTL_MS = 24 * 3600 * 1000
MAX_QUOTES_PER_ORDER = 50
"""Keeps a buyer from using up the seller's messages for an order, which are needed to ship, cancel or expire it."""


def advance_seller_order(mailbox: MessageBox, thread_id: bytes, order: OrderState) -> None:
    """Take any automatic seller-side action that the order's state requires."""
    context = mailbox.context
    sale = LocalOrder(mailbox, thread_id, order, OrderSide.SELLER)
    advance_counters(mailbox.tx, order)
    if provider := providers.find_order_provider(order):
        provider.watch_order(mailbox, thread_id, order)
    if _end_order(mailbox, thread_id, order) or hooks.take_over_sale.run_until_result(mailbox.tx, sale):
        return
    if revocation.revoke_foreign_details(mailbox, thread_id, order) or withheld_details.send_details(mailbox, order):
        return
    terms = SellerTerms(mailbox.tx, context, context.member_id)
    has_use = codes.update_use(
        mailbox.tx,
        context,
        thread_id,
        order,
        lambda: reservations.can_hold(mailbox.tx, context, terms, thread_id, order),
    )
    # A buyer who was asked to pay first may have done so. Their price stays, and the seller decides.
    if not has_use and not was_told(order, automatic_texts.NOT_RESERVED):
        send_quote(mailbox, thread_id, order)
        return
    if order.status is OrderStatus.REQUESTED:
        # A person answers a request for quotation. Their answer holds when the buyer adds an address.
        if "rfq" not in (order.request or {}) or offers.is_open(mailbox.tx, thread_id, order, terms.now_ms):
            send_quote(mailbox, thread_id, order)
        return  # sending the quote triggers this handler again
    is_waiting = limits.is_waiting(order) and not reservations.can_hold(mailbox.tx, context, terms, thread_id, order)
    if order.status is OrderStatus.ORDERED and has_use and not is_waiting and _review(mailbox, terms, thread_id, order):
        return
    if body := (
        _end_split_offer(order)
        or crossings.answer_crossed_cancellation(order)
        or substitutes.build_next_event(mailbox, order)
        or repricing.build_next_event(mailbox, order)
        or goodwill.build_next_event(order)
    ):
        sending.send_event(mailbox, order, OrderSide.SELLER, body)
        return
    reservations.sync_order_stock(mailbox.tx, context, thread_id, order)
    delivery_days.publish_full_days(mailbox.tx, context, order)
    if hooks.advance_order.run_until_result(mailbox.tx, sale):
        return
    issuing.issue_automatic_invoice(mailbox, thread_id, order)
    details_email.queue_details(mailbox.tx, context, thread_id, order)


def _end_split_offer(order: OrderState) -> EventBody | None:
    """Return the next event that cancels the rest of an offer of which the buyer has canceled a part, if any."""
    is_split = offers.is_split_by_buyer(order)
    return uncollected.build_ending_event(order, automatic_texts.OFFER_SPLIT) if is_split else None


def _review(mailbox: MessageBox, terms: SellerTerms, thread_id: bytes, order: OrderState) -> bool:
    """Accept, reject, requote or hold a placed order and return True, or leave it waiting."""
    context = mailbox.context
    if was_told(order, automatic_texts.RUN_SHORT):  # Only the seller knows what is left for it.
        return False
    is_near = customers.is_within_radius(mailbox.tx, context, order)
    refusal = _find_refusal(mailbox.tx, context, terms, order, is_near=is_near)
    if (
        refusal
        or not _can_honor_quote(mailbox.tx, context, terms, thread_id, order)
        or not (
            offers.has_promised_date(mailbox.tx, order)
            or delivery_days.has_place(mailbox.tx, context, thread_id, order)
        )
    ):
        if _is_only_commented(mailbox.tx, thread_id, order) and not _awaits_tax(terms, order):
            return False
        if refusal:
            reject_order(mailbox, order, refusal)
        else:
            send_quote(mailbox, thread_id, order)
        return True
    has_credit = not is_on_account(order) or customer_accounts.get_accounts(mailbox.tx).grant_credit(
        mailbox, thread_id, order
    )
    is_late = _has_missed_cutoff(mailbox.tx, terms, thread_id, order)
    can_be_short = _outlasts_shortage(mailbox.tx, context, thread_id, order)
    short_lines = offers.find_short_lines(mailbox.tx, context, thread_id, order) if can_be_short else {}
    in_stock = [
        line.quoted | {"quantity": encode_decimal(short_lines.get(number, line.ordered))}
        for number, line in enumerate(order.lines)
    ]
    if can_hold := reservations.can_hold(mailbox.tx, context, terms, thread_id, order, in_stock):
        reservations.clear_cooldown(mailbox.tx, order)
        delivery_days.take_place(mailbox.tx, thread_id, order)
    if _awaits_tax(terms, order):
        # The remaining steps must see this comment, or they would ask for payment. Sending it runs them again.
        return _explain_review(mailbox, order, automatic_texts.MISSING_TAX)
    if not has_credit:
        _explain_review(mailbox, order, automatic_texts.CREDIT_HOLD)
    elif not can_hold or joint.require_funds.run_until_result(mailbox.tx, context, order):
        _explain_review(mailbox, order, automatic_texts.NOT_RESERVED)
    elif _needs_area_check(terms, order, is_near=is_near):
        _explain_review(mailbox, order, automatic_texts.CHECKING_AREA)
    elif is_late:
        _explain_review(mailbox, order, automatic_texts.CHECKING_DAY)
    elif short_lines or _may_have_planted_terms(mailbox.tx, context, order):
        pass  # The seller decides.
    elif context.config.auto_accept_orders and not _needs_buyer_check(mailbox.tx, context, order):
        number = allocate_number(mailbox.tx, ORDER_SERIES, context.env.now_ms(), context.config.zone)
        sending.send_event(mailbox, order, OrderSide.SELLER, {"event": OrderEventKind.ACCEPT.value, "number": number})
        return True
    # Like the comment on missing tax, this one must come before any request for payment.
    return bool(short_lines) and _explain_review(mailbox, order, automatic_texts.RUN_SHORT)


def _outlasts_shortage(tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState) -> bool:
    """Return whether a placed order stands if goods run short, so that the seller decides what to supply."""
    first, *requotes = iter_events(order, OrderEventKind.QUOTE)
    if offers.is_negotiated(order) or (not requotes and reservations.is_guest_gone(order, first.message.sent_at_ms)):
        return True
    if not reservations.has_guest_waited(order, context.env.now_ms()):
        return False
    # If nothing is left, there is nothing to decide, and a rejection makes the buyer's money due back at once.
    short_lines = offers.find_short_lines(tx, context, thread_id, order)
    return any(short_lines.get(number) != 0 for number, line in enumerate(order.lines) if not is_deposit(line.quoted))


def _may_have_planted_terms(tx: Transaction, context: NodeContext, order: OrderState) -> bool:
    """Return whether an order can have a discount, credit or commission that awaits review after a recovery."""
    if not destinations.is_under_review(tx) or is_entered_by_seller(order):
        return False
    has_terms = "referrer" in (order.request or {}) or loading.get_customer_id(context, order) is not None
    return has_terms and destinations.has_paused(tx, context, destinations.TRADING_TERMS)


def _has_missed_cutoff(tx: Transaction, terms: SellerTerms, thread_id: bytes, order: OrderState) -> bool:
    """Return whether an order had no place on its day when orders for that day closed."""
    if not delivery_days.is_past_cutoff(terms, order) or offers.has_promised_date(tx, order):
        return False
    return was_told(order, automatic_texts.CHECKING_DAY) or not delivery_days.is_booked(tx, thread_id, order)


def _needs_area_check(terms: SellerTerms, order: OrderState, *, is_near: bool | None) -> bool:
    return not (is_near and offers.is_expected_country(terms, order)) and not is_entered_by_seller(order)


def is_on_hold(
    tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState, lines: Sequence[QuoteLine]
) -> bool:
    """Return whether a waiting order was held for review, and still would be if it had only these lines."""
    if was_told(order, *automatic_texts.HOLD_MESSAGES - {automatic_texts.NOT_RESERVED}):
        return True
    if not was_told(order, automatic_texts.NOT_RESERVED):
        return False
    terms = SellerTerms(tx, context, context.member_id)
    return (
        not reservations.can_hold(tx, context, terms, thread_id, order, lines)
        or bool(joint.require_funds.run_until_result(tx, context, order))
        or _needs_area_check(terms, order, is_near=customers.is_within_radius(tx, context, order))
    )


def _is_only_commented(tx: Transaction, thread_id: bytes, order: OrderState) -> bool:
    """Return whether an order was reviewed and left waiting, and its latest event is a mere comment or a move."""
    latest = order.history[-1]
    if latest.kind is not OrderEventKind.COMMENT:
        return False
    if latest.body.get("text") in (*automatic_texts.HOLD_MESSAGES, automatic_texts.PAYMENT_DETAILS_REVOKED):
        return False
    return was_told(order, *automatic_texts.HOLD_MESSAGES) or reservations.is_holding(tx, thread_id)


def _find_refusal(
    tx: Transaction, context: NodeContext, terms: SellerTerms, order: OrderState, *, is_near: bool | None
) -> str:
    """Return why a placed order cannot be delivered or paid as the buyer has chosen, or ""."""
    if is_near is False:
        return automatic_texts.OUT_OF_AREA
    if not customers.is_deliverable(tx, order):
        return automatic_texts.UNDELIVERABLE
    if pricing.contradicts_billing_address(tx, context, terms, order):
        return automatic_texts.BILLED_ELSEWHERE
    return "" if payment_methods.can_collect_payment(order) else automatic_texts.UNSUITABLE_PAYMENT


def _end_order(mailbox: MessageBox, thread_id: bytes, order: OrderState) -> bool:
    """End an order that has expired, was quoted too often or comes from a blocked buyer, and return whether it did."""
    is_refused = blocklist.is_refused(mailbox.tx, mailbox.context, order) and not hooks.is_buyer_bound.run_until_result(
        mailbox.tx, LocalOrder(mailbox, thread_id, order, OrderSide.SELLER)
    )
    quote_count = sum(event.kind is OrderEventKind.QUOTE and event.side is OrderSide.SELLER for event in order.history)
    if is_refused or (
        quote_count >= MAX_QUOTES_PER_ORDER and order.status in (OrderStatus.REQUESTED, OrderStatus.ORDERED)
    ):
        reason = automatic_texts.REFUSED if is_refused else automatic_texts.TOO_MANY_QUOTES
        reject_order(mailbox, order, reason)
        return True
    deadline = expiry.get_expiry(mailbox.tx, mailbox.context, order)
    if deadline is None or deadline.at_ms > mailbox.context.env.now_ms():
        return False
    for body in expiry.build_expiry_events(order, deadline.message):
        sending.send_event(mailbox, order, OrderSide.SELLER, body)
    notifications.queue_expiry_notification(mailbox.tx, mailbox.context, thread_id)
    return True


def _needs_buyer_check(tx: Transaction, context: NodeContext, order: OrderState) -> bool:
    """Return whether a person must check the buyer. A former member's quote may have a member's prices and credit."""
    return (
        expiry.is_from_former_member(context, order)
        or is_credit_to_suspended_member(context, order)
        or _needs_vat_id_check(tx, context, order)
    )


def is_credit_to_suspended_member(context: NodeContext, order: OrderState) -> bool:
    """Return whether a suspended member would get goods before paying. The seller bears that risk, so they decide."""
    buyer = get_party_member_id(order.buyer)
    state = context.require_state()
    if is_guest_party(order.buyer) or not state.is_member(buyer) or state.can_sell(buyer):
        return False
    return is_settled_separately(order)


def _needs_vat_id_check(tx: Transaction, context: NodeContext, order: OrderState) -> bool:
    """Return whether an order is tax-free under a VAT ID that the seller has not verified."""
    if "tax_exemption" not in (order.quote or {}):
        return False
    account = customer_accounts.find_order_terms(tx, context, order)
    if account is None or not account.is_approved:
        return True
    return account.verified_vat_id != loading.get_buyer_vat_id(tx, order)


def _is_taxed_by_table(order: OrderState) -> bool:
    return not (is_pickup_route(order) or is_group_buy_share(order))


def _awaits_tax(terms: SellerTerms, order: OrderState) -> bool:
    return _is_taxed_by_table(order) and lacks_tax(terms, (line.quoted for line in order.lines))


def _explain_review(mailbox: MessageBox, order: OrderState, text: str) -> bool:
    """Tell the buyer, once, why their order is not accepted yet. Return whether this call did."""
    body: EventBody = {"event": OrderEventKind.COMMENT.value, "text": text}
    if any(event.side is OrderSide.SELLER and event.body == body for event in order.history):
        return False
    sending.send_event(mailbox, order, OrderSide.SELLER, body)
    return True


def send_quote(mailbox: MessageBox, thread_id: bytes, order: OrderState, extra_fields: QuoteBody | None = None) -> None:
    """Quote an order's request under the current terms or its offer, or reject it if that is not possible."""
    tx = mailbox.tx
    context = mailbox.context
    offer = None
    if offers.is_negotiated(order):
        offer = offers.find_offer(tx, order)
        if offer is None or not offers.is_open(tx, thread_id, order, context.env.now_ms()):
            reject_order(mailbox, order, automatic_texts.OFFER_UNAVAILABLE)
            return
        order = replace(order, request={**(order.request or {}), "items": offer.encoded_items})
        extra_fields = offers.build_quote_fields(offer) | (extra_fields or _get_answered_items(order))
    assert order.request is not None, "an order always starts with a request"
    terms = load_taxing_terms(tx, context)
    now_ms = context.env.now_ms()
    if terms.holiday and terms.holiday.refuses(order.request, now_ms) and not is_entered_by_seller(order):
        # It may have been sent before the holiday, while this node was off.
        is_for_later = order.request.get("delivery_date", "") > str(terms.holiday.last_day)
        if not is_for_later:
            reject_order(mailbox, order, automatic_texts.ON_HOLIDAY)
            return
    if is_pickup_route(order) or is_group_buy_share(order):  # never at the price of a listing with the same SKU
        sale = LocalOrder(mailbox, thread_id, order, OrderSide.SELLER)
        draft = hooks.quote_sale.run_until_result(tx, sale) or QuoteDraft("", (), (), ())
        draft = replace(draft, lines=tuple(tax_exemptions.name_bare_rates(terms, order, draft.lines)))
    else:
        draft = pricing.price_request(
            tx,
            context,
            terms,
            order,
            lambda sku: _get_stock_limit(tx, context, terms, thread_id, order, sku),
        )
        if draft.lines and draft.unavailable and order.quote is None and reservations.is_guest_gone(order, now_ms):
            # A changed quote would hold back the other goods. So it is ordered in full, and then reported as short.
            draft = pricing.price_request(tx, context, terms, order, lambda _sku: None)
    state = context.require_state()
    is_outside_coop = context.has_left and get_party_member_id(order.buyer) == context.member_id
    if not draft.lines or not (is_outside_coop or state.can_sell(context.member_id)):
        is_reserved = reservations.has_quote_reservations(
            tx, context, (sku for sku, reason in draft.unavailable if reason == SOLD_OUT)
        )
        reject_order(mailbox, order, automatic_texts.RESERVED if is_reserved else automatic_texts.UNAVAILABLE)
        return
    if not draft.shipping_methods:
        reject_order(mailbox, order, automatic_texts.NO_DELIVERY)
        return
    if not tax_exemptions.is_readable_by_buyer(order, draft.lines, draft.shipping_methods):
        reject_order(mailbox, order, automatic_texts.SITE_TOO_OLD)
        return
    body = draft.to_body(
        now_ms + QUOTE_TTL_MS, reservations.reserve_for_quote(tx, terms, thread_id, order, draft.lines)
    )
    body |= _apply_discount_code(tx, terms, order, draft, state.rules_version) | (extra_fields or {})
    body |= {"fee_bp": 0 if is_outside_coop else scheduled_effects.get_fee_bp(state, now_ms), "block": state.slot}
    body |= cancellations.build_quote_fields(state.rules_version)
    if is_outside_coop:
        treasury_reporting.record_block_outside_coop(tx, state)
    if not is_guest_party(order.buyer):
        body |= statements.build_quote_fields(state.policy)
    # Commissions are between members, even if the buyer is a guest.
    if draft.commission is not None and statements.is_central_billing_enabled(state.policy):
        body["commission"] = {**draft.commission, "on_statement": True}
    # For the books, since the table can change.
    if tax_country := tax_exemptions.find_quote_tax_country(terms, order.request, loading.get_buyer_vat_id(tx, order)):
        body["tax_country"] = tax_country
    if _is_taxed_by_table(order) and lacks_tax(terms, draft.lines):
        body["lacks_tax"] = True
    body |= offers.build_date_fields(offer, draft) or delivery_days.build_quote_fields(
        tx, terms, order, draft.shipping_methods
    )
    body |= payment_methods.build_quote_fields(mailbox, thread_id, order, body, offer.payment if offer else None)
    texts = legal_texts.archive_current_texts(tx, context, context.member_id, order.request.get("language", ""))
    body |= legal_texts.build_event_fields(texts)
    try:
        order_reducer.validate_event(order, OrderSide.SELLER, body)
    except ProtocolError as error:  # an invalid quote would be resent forever
        reject_order(mailbox, order, f"Cannot create a quote: {error.detail}.")
        return
    sending.send_event(mailbox, order, OrderSide.SELLER, body, legal_texts.build_private_part(texts, order.request))


def _get_stock_limit(
    tx: Transaction, context: NodeContext, terms: SellerTerms, thread_id: bytes, order: OrderState, sku: str
) -> Quantity | None:
    """Return how much of a SKU an order may have, or None for any amount. `staff_orders` checks its own orders."""
    if is_entered_by_seller(order) or is_group_buy_share(order):  # A share's SKUs and goods are the supplier's.
        return None
    return reservations.get_available_quantity(tx, context, terms, sku, thread_id)


def _get_answered_items(order: OrderState) -> QuoteBody:
    """Return the field of the previous quote that says which requested item each line answers."""
    earlier = [cast("QuoteBody", event.body) for event in iter_events(order, OrderEventKind.QUOTE)]
    return select_fields(earlier[-1], "rfq_lines") if earlier else {}


def _apply_discount_code(
    tx: Transaction, terms: SellerTerms, order: OrderState, draft: QuoteDraft, rules_version: int
) -> QuoteBody:
    """Return the quote's fields that the request's discount code changes. Offers and shared orders take none."""
    key = (order.request or {}).get("discount_key")
    if key is None or offers.is_negotiated(order) or not repricing.has_catalog_prices(order):
        return {}
    *_earlier, request = iter_events(order, OrderEventKind.REQUEST_QUOTE)
    code_terms = codes.find_terms(terms, key)
    try:
        require_confirmed(tx, code_terms)
        code, lines = codes.apply_code(
            terms,
            key,
            draft.lines,
            draft.currency,
            can_mark_down=can_mark_down(order),
            requested_ms=request.message.sent_at_ms,
        )
    except InvalidInputError:
        return {"text": automatic_texts.CODE_NOT_APPLIED}
    fields: QuoteBody = {"discount_code": code, "lines": list(lines)}
    # Release 0.3 would wait for the buyer's consent to a higher weight, and arrive at another total.
    if code_terms and code_terms.amount_minor and rules_version >= 2:
        fields["fixed_discount"] = True
    return fields


def check_can_accept(
    mailbox: MessageBox, thread_id: bytes, order: OrderState, quantities: Mapping[int, Quantity]
) -> None:
    """Raise InvalidInputError if accepting the order would exceed the stock or another of the seller's limits.

    *quantities* gives the quantity to accept for each order line; {} accepts everything.
    """
    require_recovered(mailbox, thread_id)
    if repricing.has_catalog_prices(order):
        require_tax(mailbox.tx, mailbox.context, (line.quoted for line in order.lines))
    if order.is_collected and not payment_methods.is_still_offered(mailbox.tx, mailbox.context, order):
        raise InvalidInputError(
            "Your license for the collecting shop no longer covers this order. Raise its limit, or reject the order."
        )
    if offers.has_promised_date(mailbox.tx, order):
        return
    if not delivery_days.has_place(mailbox.tx, mailbox.context, thread_id, order, by_staff=True):
        raise InvalidInputError("This order's day is fully booked or closed. Change your delivery days, or reject it.")
    if codes.is_use_missing(mailbox.tx, thread_id, order):
        raise InvalidInputError("This order's discount code has been used up. Raise its limit, or reject the order.")
    requested = quantities or {number: line.ordered for number, line in enumerate(order.lines)}
    terms = SellerTerms(mailbox.tx, mailbox.context, mailbox.context.member_id)
    for number, line in enumerate(order.lines):
        available = _get_stock_limit(mailbox.tx, mailbox.context, terms, thread_id, order, line.quoted["sku"])
        if available is not None and available < requested.get(number, 0):
            raise InvalidInputError(
                "Only {available} of '{title}' left in stock. Accept a lower quantity or update your stock first.",
                available=available,
                title=line.quoted["title"],
                code=RejectionReason.LIMIT_EXCEEDED.value,
            )


def require_recovered(mailbox: MessageBox, thread_id: bytes | None = None) -> None:
    """Raise NodeError in the seconds after a restore in which peers may still return messages of earlier orders.

    With *thread_id*, only that order counts.
    """
    if not (mailbox.can_auto_reply if thread_id is None else mailbox.can_auto_reply_in(thread_id)):
        require_can_send(mailbox.context)
        raise NodeError(
            "This node is still recovering its orders, and could sell the same stock twice. Try again in a minute."
        )


def was_told(order: OrderState, *texts: str) -> bool:
    """Return whether the seller has sent any of these texts."""
    return any(event.side is OrderSide.SELLER and event.body.get("text") in texts for event in order.history)


def _can_honor_quote(
    tx: Transaction, context: NodeContext, terms: SellerTerms, thread_id: bytes, order: OrderState
) -> bool:
    """Return whether the goods and payment method are available and, if the quote has expired, its terms still hold.

    Some orders stand even if their goods have run short.
    """
    assert order.quote is not None, "an order can be placed only after a quote"
    if not payment_methods.is_still_offered(tx, context, order):
        return False
    for line in order.lines:
        available = _get_stock_limit(tx, context, terms, thread_id, order, line.quoted["sku"])
        if available is not None and available < line.ordered and not _outlasts_shortage(tx, context, thread_id, order):
            return False
    if _awaits_tax(terms, order):
        retaxed = pricing.price_request(tx, context, terms, order, lambda _: None)
        if not lacks_tax(terms, retaxed.lines):
            return False
    if offers.is_negotiated(order):
        return offers.claim_offer(tx, thread_id, order, context.env.now_ms())
    if context.env.now_ms() <= int(order.quote["until_ms"]):
        return True
    # The quote may hold less than the request, and the buyer has approved only what it holds.
    quoted = sum_by_sku((line.quoted["sku"], line.ordered) for line in order.lines)
    current = pricing.price_request(tx, context, terms, order, lambda sku: quoted.get(sku, 0))
    has_same_lines = list(current.lines) == order.quote["lines"]
    return has_same_lines and list(current.shipping_methods) == order.quote["shipping_methods"]


def reject_order(mailbox: MessageBox, order: OrderState, reason: str) -> None:
    """Reject an order. *reason* is in English; see `automatic_texts`."""
    sending.send_event(mailbox, order, OrderSide.SELLER, {"event": OrderEventKind.REJECT.value, "reason": reason})
