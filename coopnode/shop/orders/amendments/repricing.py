"""Evaluate quantity prices, shipping rates and minimums again when an order's quantities change.

The old and the new quantities are both quoted under the seller's current terms, and only a difference between the two
changes the order. A price that the seller has merely edited since the order was placed therefore stays as agreed,
and it is that price which counts toward free shipping.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from decimal import Decimal
from fractions import Fraction
from itertools import zip_longest
from typing import cast

from coopnode.common.authors import is_permitted
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission
from coopnode.node.catalog.shipping_terms import ShippingTerms
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.decimals import PRICE_PLACES, Quantity, decode_decimal, encode_decimal, round_to_places
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.orders import amendments, reducer
from coopnode.protocol.orders.bodies import (
    EventBody,
    LineChange,
    LinePrice,
    QuotedShipping,
    QuoteLine,
    RequestBody,
    select_fields,
)
from coopnode.protocol.orders.events import OrderEventKind, ShippingKind
from coopnode.protocol.orders.models import OrderState, get_price, sum_by_sku
from coopnode.protocol.orders.totals import (
    BP_SCALE,
    compute_line_amount,
    compute_total,
    is_deposit,
    is_tax_included,
    list_quoted_lines,
)
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.discounts import codes
from coopnode.shop.orders import automatic_texts, offers, pricing, uncollected
from coopnode.shop.orders.amendments import drafts, removals
from coopnode.shop.orders.amendments.removals import Quantities, RemovedGoods
from coopnode.shop.orders.amendments.removals import get_quantities as get_quantities  # re-exported
from coopnode.shop.orders.debt_controls import DebtControlError
from coopnode.shop.orders.loading import reduce_thread
from coopnode.shop.orders.quotes import QuoteDraft, convert_line, is_physical, list_shipping_methods
from coopnode.shop.orders.tax_exemptions import SHARED_ORDER_FIELDS, is_readable_by_buyer
from coopnode.shop.payments.status import is_awaiting_payment, is_entered_by_seller
from coopnode.shop.taxes.held_orders import require_tax

MAX_PROPOSALS = 20
"""Keeps a buyer from using up the seller's messages for an order. After so many, the new prices count as declined."""


class _AmendmentTerms(SellerTerms):
    """The seller's terms without minimums and quantity steps. Delisted goods keep the price that the order has."""

    def __init__(self, mailbox: MessageBox, order: OrderState) -> None:
        super().__init__(mailbox.tx, mailbox.context, mailbox.context.member_id)
        self.price_factors: dict[str, Fraction] = {}
        """By SKU, the order's price divided by today's. A ratio holds both before and after the buyer's taxes."""
        self._ordered = {
            line.quoted["sku"]: {
                **line.quoted,
                "price_minor": round(decode_decimal(line.quoted["unit_price_minor"])),
                "currency": order.currency,
            }
            for line in order.lines
            if not is_deposit(line.quoted)
        }

    def get_listing(self, sku: str) -> ListingRecord | None:
        listing = super().get_listing(sku)
        if listing is None or "price_minor" not in listing:
            listing = cast("ListingRecord | None", self._ordered.get(sku))
        return listing and listing | {"min_quantity": 0, "quantity_step": "0.001"}

    def value_for_shipping(self, line: QuoteLine) -> QuoteLine:
        price_minor = Fraction(line["unit_price_minor"]) * self.price_factors.get(line["sku"], 1)
        return line | {"unit_price_minor": encode_decimal(round_to_places(price_minor, PRICE_PLACES))}

    def list_shipping_methods(self) -> tuple[ShippingTerms, ...]:
        return tuple(
            replace(method, minimum_minor=0, max_weight_g=None, postcodes=())
            for method in super().list_shipping_methods()
        )


def has_catalog_prices(order: OrderState) -> bool:
    """Return whether an order was priced from listings, unlike a group buy or a pickup route."""
    return not SHARED_ORDER_FIELDS & (order.request or {}).keys()


def change_quantities(mailbox: MessageBox, order: OrderState, quantities: Quantities, *, reprice: bool) -> OrderState:
    """Return a draft of the order with other quantities; new SKUs are added at the buyer's current price.

    Raises InvalidInputError if a SKU cannot be added, and ProtocolError if its goods have already shipped.
    """
    before = get_quantities(order)
    numbers = {line.quoted["sku"]: n for n, line in enumerate(order.lines) if not is_deposit(line.quoted)}
    quote = _quote(mailbox, order, before | dict(quantities))
    additions = [line for line in quote.lines if line["sku"] not in numbers]
    for sku in quantities.keys() - numbers.keys():
        if not any(line["sku"] == sku for line in additions) or quote.currency != order.currency:
            raise InvalidInputError(
                "'{sku}' cannot be added: it needs a quantity above zero and a listing with a price in {currency}.",
                sku=sku,
                currency=order.currency,
            )
    require_tax(mailbox.tx, mailbox.context, additions)
    lines = [*(line.quoted for line in order.lines), *additions]
    is_readable = is_readable_by_buyer(order, lines, filter(None, [order.shipping_method]))
    if additions and (bool(quote.exemptions) != bool(order.exemption_category) or not is_readable):
        raise InvalidInputError("The added items would be taxed differently from this order. Sell them in a new order.")
    changes: list[LineChange] = [
        {"line": numbers[sku], "quantity": encode_decimal(value)} for sku, value in quantities.items() if sku in numbers
    ]
    draft = amendments.preview_amendment(order, {"changes": changes, "additions": additions})
    draft = _keep_fixed_amount(codes.find_order_terms(mailbox.tx, order), order, draft)
    is_reweighed = not additions and all(_is_within_tolerance(order, numbers[sku], q) for sku, q in quantities.items())
    if not is_reweighed:
        code = codes.find_order_terms(mailbox.tx, order)
        draft = _extend_percentage(code, order, _keep_discount_amounts(order, draft))
        if code and code.amount_minor and any(quantity > before.get(sku, 0) for sku, quantity in quantities.items()):
            draft = _restore_amount(code, draft)
    if not reprice:
        return draft
    # The buyer chooses neither a final weight nor a reduction, so these never cost a quantity price or free shipping.
    increases = {
        sku: quantity
        for sku, quantity in quantities.items()
        if quantity > before.get(sku, 0)
        and not (sku in numbers and _is_within_tolerance(order, numbers[sku], quantity))
    }
    can_raise_fee = bool(increases) and _costs_more_to_ship(mailbox, order, increases)
    draft = _reprice(mailbox, draft, before, get_quantities(draft), can_raise=False, can_raise_fee=can_raise_fee)
    if not is_permitted(Permission.CUSTOMER_PRICES_WRITE):
        _require_current_prices(order, draft, quote)
    return draft


def _require_current_prices(order: OrderState, draft: OrderState, quote: QuoteDraft) -> None:
    """Raise DebtControlError if a draft sells more than was ordered, at a price below the one that is quoted today."""
    current = {line["sku"]: line for line in quote.lines if not is_deposit(line)}
    for before, after in zip(order.lines, draft.lines, strict=False):
        line = current.get(after.quoted["sku"])
        if line is None or is_deposit(after.quoted) or quote.currency != order.currency:
            continue
        if after.supplied <= max(before.ordered, amendments.get_max_quantity(before)):
            continue
        line = convert_line(line, tax_included=is_tax_included(after.quoted))
        if _get_unit_price_minor(after.quoted) < _get_unit_price_minor(line):
            raise DebtControlError(
                Message(
                    "'{title}' costs more now than in this order. Ask a manager, or sell more in a new order.",
                    title=line["title"],
                )
            )


@contextmanager
def checking_prices(mailbox: MessageBox, thread_id: bytes) -> Iterator[None]:
    """Raise DebtControlError after a block in which staff have given a discount by reducing an order that they entered.

    A seller's reduction keeps quantity prices and codes, so entering 50 and canceling 49 would sell one at the price
    of 50. Paid orders are left alone, since their refund needs a manager. The caller must roll the block back.
    """
    before = None if is_permitted(Permission.CUSTOMER_PRICES_WRITE) else _load_order(mailbox, thread_id)
    yield
    if before is None or not is_entered_by_seller(before) or not before.number or before.balance_due_minor <= 0:
        return
    after = _load_order(mailbox, thread_id) or before
    if after.total.total_minor < before.total.total_minor and _keeps_unearned_price(mailbox, before, after):
        raise DebtControlError(
            Message(
                "The rest of this order is too small for its quantity price or discount code. "
                "Ask a manager, or cancel the order and enter a new one."
            )
        )


def _load_order(mailbox: MessageBox, thread_id: bytes) -> OrderState | None:
    return reduce_thread(load_thread(mailbox.tx, thread_id))


def _keeps_unearned_price(mailbox: MessageBox, before: OrderState, after: OrderState) -> bool:
    """Return whether the goods that remain would cost more in a new order because there are fewer of them."""
    old = _sum_kept(before)
    new = _sum_kept(after)
    for number, line in enumerate(before.lines):
        sku = line.quoted["sku"]
        if not is_deposit(line.quoted) and _is_within_tolerance(before, number, new[sku]):
            new[sku] = old[sku]  # a final weight
    if new == old or not any(new.values()):
        return False
    if _find_unearned_code(mailbox, after, new) and not _find_unearned_code(mailbox, before, old):
        return True
    repriced = _reprice(mailbox, after, old, new, can_raise=True)
    return drafts.get_goods_minor(repriced) > drafts.get_goods_minor(after)


def _sum_kept(order: OrderState) -> dict[str, Quantity]:
    goods = (line for line in order.lines if not is_deposit(line.quoted))
    return sum_by_sku((line.quoted["sku"], line.supplied - line.returned) for line in goods)


def _costs_more_to_ship(mailbox: MessageBox, order: OrderState, increases: Quantities) -> bool:
    """Return whether higher quantities would raise the shipping rate even if the seller had taken nothing out."""
    counted = dict(removals.add(get_quantities(order), removals.find_removed_goods(order).by_seller))
    increased = counted | {sku: max(quantity, counted.get(sku, 0)) for sku, quantity in increases.items()}
    old, new = (_quote_shipping(mailbox, order, quantities) for quantities in (counted, increased))
    return old is not None and new is not None and new["fee_minor"] > old["fee_minor"]


def build_next_event(mailbox: MessageBox, order: OrderState) -> EventBody | None:
    """Return what the seller must send so that the buyer keeps no price that goods they have removed had earned.

    New prices stay proposed until the buyer accepts them or a person at the seller waives them. If the buyer declines,
    what is still in the shop is canceled. Returns None if the order is in one of these states.
    """
    pending = order.pending_amendment
    if not _may_be_repriced(order) or (pending and not removals.is_repricing(pending.body)):
        return None
    removed = removals.find_removed_goods(order)
    proposal = _build_proposal(mailbox, order, removed)
    if proposal is None:
        if pending is None:
            return None
        return {
            "event": OrderEventKind.REJECT_AMENDMENT.value,
            "amendment": pending.message_id,
            "text": automatic_texts.REPRICING_DROPPED,
        }
    if pending and pending.body["total_minor"] == proposal["total_minor"] and removed.proposed == removed.by_buyer:
        return None
    if not removed.is_declined and removed.proposal_count < MAX_PROPOSALS:
        return proposal
    if ending := uncollected.build_ending_event(order, automatic_texts.REPRICING_DECLINED):
        return ending
    if removed.is_declined and not uncollected.has_goods_in_shop(order):
        return None
    # Only a person knows whether these goods are still here, so the question stays open.
    return proposal | {"reason": automatic_texts.REPRICING_UPHELD} if removed.is_declined else proposal


def check_handover(mailbox: MessageBox, order: OrderState) -> None:
    """Raise InvalidInputError if goods that are ready for pickup would leave at prices that are not settled."""
    if not _may_be_repriced(order) or not any(uncollected.list_quantities(order)):
        return
    if not _keeps_goods(order):  # Nothing is proposed then, but the buyer could take the request back afterward.
        raise InvalidInputError("The customer no longer wants these goods. Receive the return instead.")
    if order.pending_amendment and _build_proposal(mailbox, order, removals.find_removed_goods(order)):
        raise InvalidInputError("The customer has not answered your proposed change. Wait, or withdraw it first.")


def _may_be_repriced(order: OrderState) -> bool:
    has_removal = any(
        event.side is OrderSide.BUYER and event.kind in removals.REMOVING_EVENTS for event in order.history
    )
    return has_removal and bool(order.number) and has_catalog_prices(order)


def _keeps_goods(order: OrderState) -> bool:
    return any(line.supplied > line.returning + line.returned for line in order.lines if not is_deposit(line.quoted))


def _build_proposal(mailbox: MessageBox, order: OrderState, removed: RemovedGoods) -> EventBody | None:
    """Return the amendment from what the remaining goods cost to what they should, or None if there is no difference.

    Goods that the seller has taken out still count toward quantity prices, free shipping and a code's minimum.
    """
    if not removed.unsettled or not _keeps_goods(order):
        return None
    kept = removals.subtract(get_quantities(order), removed.refused)
    counted = removals.add(kept, removed.by_seller)
    before = removals.add(counted, removals.subtract(removed.by_buyer, removed.priced))
    draft = _reprice(mailbox, order, before, counted, can_raise=True)
    if removed.by_seller:  # Missing goods cost no freight.
        draft = _reprice(mailbox, draft, counted, kept, can_raise=False)
    if code := _find_unearned_code(mailbox, draft, counted):
        draft = drafts.remove_discounts(draft, code)
    with suppress(ProtocolError):  # the seller can still change the order by hand
        refused = {  # These stay in the total until they are taken back, so they must not raise it.
            number: get_price(line.quoted)
            for number, line in enumerate(order.lines)
            if line.supplied and line.quoted["sku"] not in kept and not is_deposit(line.quoted)
        }
        draft = drafts.set_prices(draft, refused)
        if draft.total.total_minor == order.total.total_minor:
            return None
        if (body := drafts.build_event(order, draft, automatic_texts.REPRICED)) is not None:
            reducer.validate_event(order, OrderSide.SELLER, body)
        return body
    return None


def reprice_after_shortfall(mailbox: MessageBox, before: OrderState, order: OrderState) -> EventBody | None:
    """Return the amendment for goods that the seller has just canceled or not accepted, if the rest ships for less."""
    if order.status is OrderStatus.CANCELED or not has_catalog_prices(order) or not order.total.shipping:
        return None
    if order.pending_amendment and removals.is_repricing(order.pending_amendment.body):  # It has the lower fee.
        return None
    quantities = get_quantities(before) if before.number else removals.get_ordered_quantities(before)
    if quantities == get_quantities(order):
        return None
    with suppress(ProtocolError):  # the seller can still change the order by hand
        draft = _reprice(mailbox, order, quantities, get_quantities(order), can_raise=False)
        if (body := drafts.build_event(order, draft)) is not None:
            reducer.validate_event(order, OrderSide.SELLER, body)
        return body
    return None


def check_pickup_tax(mailbox: MessageBox, order: OrderState) -> None:
    """Raise InvalidInputError if an order was taxed for its destination, and a pickup would be taxed otherwise."""
    if (order.shipping_method or {}).get("kind") != ShippingKind.SHIP or not has_catalog_prices(order):
        return
    request: RequestBody = {**(order.request or {}), "requires_shipping": False}
    quantities = get_quantities(order)
    shipped = _quote(mailbox, order, quantities)
    collected = _quote(mailbox, replace(order, request=request), quantities)
    if shipped.lines != collected.lines:
        raise InvalidInputError(
            "A pickup is taxed differently from this delivery. Cancel the order and enter a new one."
        )


def list_unmet_minimums(mailbox: MessageBox, order: OrderState) -> list[Message]:
    """Return the seller's minimums that an unshipped order has fallen below. The seller decides whether to ship it."""
    is_reduced = any(line.supplied < line.ordered for line in order.lines)
    if order.status is not OrderStatus.ACCEPTED or not is_reduced or not has_catalog_prices(order):
        return []
    terms = SellerTerms(mailbox.tx, mailbox.context, mailbox.context.member_id)
    quantities = get_quantities(order)
    messages = []
    underweight = sum_by_sku(
        (line.quoted["sku"], line.ordered - line.accepted)
        for number, line in enumerate(order.lines)
        if line.accepted < line.ordered and _is_within_tolerance(order, number, line.supplied)
    )
    if code := _find_unearned_code(mailbox, order, removals.add(quantities, underweight)):
        messages.append(Message("This order is now below the minimum of its discount code {name}.", name=code))
    for number, line in enumerate(order.lines):
        minimum = (terms.get_listing(line.quoted["sku"]) or {}).get("min_quantity", 0)
        is_weighed = _is_within_tolerance(order, number, line.supplied)
        if 0 < line.supplied < min(minimum, line.ordered) and not (is_deposit(line.quoted) or is_weighed):
            text = Message(
                "'{title}' is now below its minimum quantity of {number}.", title=line.quoted["title"], number=minimum
            )
            messages.append(text)
    quote = _quote(mailbox, order, quantities)
    offered = list_shipping_methods(terms, order.request or {}, list(quote.lines), order.currency)
    is_published = not offers.is_negotiated(order)  # an offer's delivery has no conditions
    if (
        is_published
        and _find_method(order, quote)
        and not _find_method(order, replace(quote, shipping_methods=tuple(offered)))
    ):
        name = (order.shipping_method or {})["name"]
        messages.append(
            Message("This order no longer meets the conditions of the shipping method '{name}'.", name=name)
        )
    return messages


def _find_unearned_code(mailbox: MessageBox, order: OrderState, quantities: Quantities) -> str:
    """Return the order's discount code if these quantities of its goods are below its minimum, or else ""."""
    terms = codes.find_order_terms(mailbox.tx, order)
    if terms is None:
        return ""
    seller = SellerTerms(mailbox.tx, mailbox.context, mailbox.context.member_id)
    goods = {line.quoted["sku"]: line.quoted for line in order.lines if not is_deposit(line.quoted)}
    goods_minor = codes.sum_toward_minimum(seller, [(goods[sku], quantity) for sku, quantity in quantities.items()])
    return terms.code if goods_minor < terms.minimum_minor else ""


def _keep_fixed_amount(terms: codes.CodeTerms | None, order: OrderState, draft: OrderState) -> OrderState:
    """Keep the fixed amount of the order's discount code, which lines state per unit, when a draft reweighs goods.

    Where the quote does not let it be spread over a higher weight without consent, the buyer gains the difference.
    """
    quote = order.quote or {}
    if not (quote.get("fixed_discount") or (terms and terms.amount_minor)):
        return draft
    numbers = [
        number
        for number, (before, after) in enumerate(zip(order.lines, draft.lines, strict=False))
        if "weight_tolerance_bp" in before.quoted
        and before.quoted.get("allowance_reason") == quote["discount_code"]
        and before.returned < after.supplied <= amendments.get_max_quantity(before)
        and after.supplied != before.supplied
    ]
    for number in numbers:
        line = order.total.lines[number]
        amounts = {
            name: drafts.spread_amount(draft.total.lines[number], compute_line_amount(line.quoted, line.quantity, name))
            for name in amendments.DISCOUNT_AMOUNT_FIELDS
            if name in line.quoted
        }
        kept = drafts.set_prices(draft, {number: get_price(line.quoted) | cast("LinePrice", amounts)})
        is_lowered = amendments.is_price_raised(line.quoted, kept.lines[number].quoted)
        is_held_up = is_awaiting_payment(kept) and not is_awaiting_payment(draft)
        if not is_lowered or (amendments.keeps_fixed_discount(order, number, kept.lines[number]) and not is_held_up):
            draft = kept
    return _fill_fixed_amount(terms, order, draft, numbers) if terms and numbers else draft


def _fill_fixed_amount(
    terms: codes.CodeTerms, order: OrderState, draft: OrderState, numbers: Sequence[int]
) -> OrderState:
    """Grant what the price of the reweighed lines *numbers* has cut off a fixed amount, before or after weighing."""
    is_before_tax = any(line.markdown_minor for line in order.total.lines)
    skus = [line.quoted["sku"] for line in order.lines if line.quoted.get("allowance_reason") == terms.code]
    old, new = ([line.allowance_minor + line.markdown_minor for line in state.total.lines] for state in (order, draft))
    if drafts.get_goods_minor(order, *skus, is_before_tax=is_before_tax):
        missing_minor = sum(old[number] - new[number] for number in numbers)
    else:
        missing_minor = terms.amount_minor - sum(new)
    rest_minor = drafts.get_goods_minor(draft, *skus, is_before_tax=is_before_tax)
    amount_minor = max(0, min(missing_minor, rest_minor))
    return drafts.discount_goods(draft, amount_minor, terms.code, *skus, is_before_tax=is_before_tax)


def _extend_percentage(terms: codes.CodeTerms | None, order: OrderState, draft: OrderState) -> OrderState:
    """Give the goods that a draft adds the percentage of the order's discount code."""
    if terms is None or not terms.discount_bp:
        return draft
    is_before_tax = drafts.can_mark_down(order)
    old, new = (
        [terms.get_base_minor(line, is_before_tax=is_before_tax) for line in state.total.lines]
        for state in (order, draft)
    )
    added = [max(0, after - before) for before, after in zip_longest(old, new, fillvalue=0)]
    # The percentage is rounded once, as if everything had been ordered together.
    extra_minor = terms.compute_discount(sum(new)) - terms.compute_discount(sum(new) - sum(added))
    prices = {
        number: drafts.discount_line(draft.total.lines[number], part_minor, is_before_tax=is_before_tax)
        | {"allowance_reason": terms.code}
        for number, part_minor in enumerate(allocate_by_weight(extra_minor, added))
        if part_minor
    }
    return drafts.set_prices(draft, prices)


def _keep_percentage(terms: codes.CodeTerms | None, order: OrderState, draft: OrderState) -> OrderState:
    """Let the percentage of the order's discount code follow the unit prices that a draft changes."""
    if terms is None or not terms.discount_bp:
        return draft
    prices = {}
    for number, (before, after) in enumerate(zip(order.total.lines, draft.total.lines, strict=True)):
        if before.amount_minor != after.amount_minor and after.quoted.get("allowance_reason") == terms.code:
            is_before_tax = "markdown_minor" in after.quoted
            old_minor, new_minor = (
                terms.compute_discount(terms.get_base_minor(line, is_before_tax=is_before_tax))
                for line in (before, after)
            )
            name = "markdown_minor" if is_before_tax else "allowance_minor"
            amount_minor = max(0, getattr(before, name) + new_minor - old_minor)
            prices[number] = get_price(after.quoted) | cast(
                "LinePrice", {name: drafts.spread_amount(after, amount_minor)}
            )
    return drafts.set_prices(draft, prices)


def _restore_amount(terms: codes.CodeTerms, draft: OrderState) -> OrderState:
    """Give added goods the part of a code's fixed amount that removed goods took with them."""
    quoted = compute_total(list_quoted_lines((draft.quote or {})["lines"]))
    is_before_tax = any(line.markdown_minor for line in quoted.lines)
    quoted_minor, current_minor = (
        sum(terms.get_base_minor(line, is_before_tax=is_before_tax) for line in total.lines)
        for total in (quoted, draft.total)
    )
    granted_minor, kept_minor = (
        sum(share.amount_minor for share in total.allowances) for total in (quoted, draft.total)
    )
    due_minor = granted_minor * min(current_minor, quoted_minor) // max(quoted_minor, 1)
    return drafts.discount_goods(
        draft, max(0, due_minor - kept_minor), terms.code, *terms.skus, is_before_tax=is_before_tax
    )


def _is_within_tolerance(order: OrderState, number: int, quantity: Quantity) -> bool:
    line = order.lines[number]
    agreed = line.ordered - line.canceled
    tolerance_bp = line.quoted.get("weight_tolerance_bp")
    return tolerance_bp is not None and abs(Decimal(quantity - agreed)) * BP_SCALE <= agreed * int(tolerance_bp)


def _keep_discount_amounts(order: OrderState, draft: OrderState) -> OrderState:
    """Keep an earlier discount from growing with its line's quantity."""
    prices = {}
    for number, (before, after) in enumerate(zip(order.total.lines, draft.total.lines, strict=False)):
        kept: LinePrice = {}
        if after.allowance_minor > before.allowance_minor:
            kept["allowance_minor"] = drafts.spread_amount(after, before.allowance_minor)
        if after.markdown_minor > before.markdown_minor:
            kept["markdown_minor"] = drafts.spread_amount(after, before.markdown_minor)
        if kept:
            prices[number] = get_price(after.quoted) | kept
    return drafts.set_prices(draft, prices)


def _reprice(
    mailbox: MessageBox,
    draft: OrderState,
    before: Quantities,
    after: Quantities,
    *,
    can_raise: bool,
    can_raise_fee: bool = False,
) -> OrderState:
    """Return the draft with the prices and the shipping fee that differ between two sets of quantities."""
    old_quote, new_quote = (_quote(mailbox, draft, quantities) for quantities in (before, after))
    if new_quote.currency != draft.currency:
        return draft
    old_lines, new_lines = (
        {line["sku"]: line for line in quote.lines if not is_deposit(line)} for quote in (old_quote, new_quote)
    )
    prices = {}
    for number, line in enumerate(draft.lines):
        sku = line.quoted["sku"]
        old = old_lines.get(sku, {})
        new = new_lines.get(sku)
        if new is None or is_deposit(line.quoted) or not line.supplied:
            continue
        if old.get("unit_price_minor") == new["unit_price_minor"]:
            continue
        new = convert_line(new, tax_included=is_tax_included(line.quoted))  # a contract's tier can have another basis
        has_same_base = new.get("base_quantity", 1) == line.quoted.get("base_quantity", 1)
        is_higher = decode_decimal(new["unit_price_minor"]) > decode_decimal(line.quoted["unit_price_minor"])
        has_grown = 0 < before.get(sku, 0) < after[sku]
        if has_same_base and not (is_higher and (has_grown or not can_raise)):
            allowance = select_fields(get_price(line.quoted), *drafts.DISCOUNT_FIELDS)
            prices[number] = get_price(new) | allowance
    old_method = _quote_shipping(mailbox, draft, before)
    draft = _keep_percentage(codes.find_order_terms(mailbox.tx, draft), draft, drafts.set_prices(draft, prices))
    new_method = _quote_shipping(mailbox, draft, after)
    if old_method is None or new_method is None or old_method["fee_minor"] == new_method["fee_minor"]:
        return draft
    repriced = drafts.set_shipping_fee(draft, new_method)
    # A fee that the seller has waived does not come back just because the rate falls.
    may_rise = (can_raise or can_raise_fee) and new_method["fee_minor"] > old_method["fee_minor"]
    return repriced if may_rise or repriced.total.total_minor <= draft.total.total_minor else draft


def _quote_shipping(mailbox: MessageBox, order: OrderState, quantities: Quantities) -> QuotedShipping | None:
    """Return the order's shipping method with its fee for these quantities, valued at the order's own prices."""
    if (order.shipping_method or {})["kind"] != ShippingKind.SHIP:
        return order.shipping_method
    quote = _quote(mailbox, order, quantities)
    agreed = {line.quoted["sku"]: line.quoted for line in order.lines if not is_deposit(line.quoted)}
    factors = {}
    for line in filter(is_physical, quote.lines):
        own = agreed.get(line["sku"], line)
        current_minor = _get_unit_price_minor(convert_line(line, tax_included=is_tax_included(own)))
        if current_minor not in (0, _get_unit_price_minor(own)):
            factors[line["sku"]] = _get_unit_price_minor(own) / current_minor
    return _find_method(order, _quote(mailbox, order, quantities, factors) if factors else quote)


def _get_unit_price_minor(line: QuoteLine) -> Fraction:
    return Fraction(line["unit_price_minor"]) / line.get("base_quantity", 1)


def _quote(
    mailbox: MessageBox, order: OrderState, quantities: Quantities, price_factors: dict[str, Fraction] | None = None
) -> QuoteDraft:
    items = [[sku, encode_decimal(quantity)] for sku, quantity in quantities.items() if quantity]
    request: RequestBody = {**(order.request or {}), "items": items}
    if (order.shipping_method or {})["kind"] != ShippingKind.SHIP:
        request["requires_shipping"] = False
    terms = _AmendmentTerms(mailbox, order)
    terms.price_factors = price_factors or {}
    return pricing.price_request(mailbox.tx, mailbox.context, terms, replace(order, request=request), lambda _: None)


def _find_method(order: OrderState, quote: QuoteDraft) -> QuotedShipping | None:
    chosen = order.shipping_method or {}
    return next((m for m in quote.shipping_methods if (m["name"], m["kind"]) == (chosen["name"], chosen["kind"])), None)
