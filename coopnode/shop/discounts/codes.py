"""Discount codes: their encrypted catalog records, their effect on a quote, and their usage limits.

Any site that is given a code can decrypt its terms and price a cart. Only the seller counts its uses. See
protocol/spec/orders.md, section 11.1.
"""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from fractions import Fraction
from typing import Annotated, cast

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.common.money import format_money
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.catalog.discounts import DISCOUNT_CODE
from coopnode.protocol.crypto.discount_codes import NONCE_BYTES, decrypt_terms, encrypt_terms
from coopnode.protocol.decimals import round_half_up
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.limits import MAX_PRICE_MINOR
from coopnode.protocol.orders.bodies import QuoteLine, omit_fields
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import PricedItem, PricedLine, TaxRate, compute_total, list_quoted_lines
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.buyers.guests import limits
from coopnode.shop.buyers.guests.expiry import get_shown_status
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders.amendments.drafts import discount_line
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.taxes.models import REGIONAL_TAX_COUNTRIES

CODE_PATTERN = r"\A[A-Z0-9_-]{1,40}\Z"
MAX_CODE_SKUS = 100
OFFLINE_GRACE_MS = 7 * DAY_MS
"""A seller may be offline when a code expires. This is limited, because the buyer's site could backdate a request."""
UNKNOWN_CODE = Message("This discount code is not valid for the shops in your cart.")
_META_PREFIX = "discount_code/"
_Amount = Annotated[int, Meta(ge=0, le=MAX_PRICE_MINOR)]
_Time = Annotated[int, Meta(ge=0, le=2**53)]


class CodeTerms(Struct, frozen=True):
    """What anyone who knows a discount code can read. See `has_net_amounts` for whether amounts include tax."""

    code: Annotated[str, Meta(pattern=CODE_PATTERN)]
    discount_bp: Annotated[int, Meta(ge=0, le=10_000)]
    amount_minor: _Amount
    minimum_minor: _Amount
    currency: Annotated[str, Meta(pattern=r"\A[A-Z]{3}\Z")]
    from_ms: _Time
    until_ms: _Time
    is_used_up: bool = False
    skus: Annotated[tuple[str, ...], Meta(max_length=MAX_CODE_SKUS)] = ()
    """The only products that it applies to; empty for all."""

    def covers(self, sku: str) -> bool:
        """Return whether the code applies to one of its seller's products."""
        return not self.skus or sku in self.skus

    def get_base_minor(self, line: PricedLine, *, is_before_tax: bool) -> int:
        """Return the amount of a line that the code applies to."""
        return _get_discountable_minor(line, is_before_tax=is_before_tax) if self.covers(line.quoted["sku"]) else 0

    def compute_discount(self, goods_minor: int) -> int:
        """Return what the code takes off goods of that price."""
        return min(goods_minor, self.amount_minor + round_half_up(Fraction(goods_minor * self.discount_bp, 10_000)))


class OwnCode(Struct, frozen=True):
    """One of this member's discount codes."""

    key: bytes
    terms: CodeTerms
    max_uses: int | None


def find_terms(seller: SellerTerms, key: bytes) -> CodeTerms | None:
    """Decrypt the terms of a seller's code, or return None if they have no such code."""
    try:
        record = seller.read_record(DISCOUNT_CODE, _get_record_key(key)) or {}
        data = record.get("limited") or record["encrypted"]
        return msgspec.msgpack.decode(decrypt_terms(key, data), type=CodeTerms)
    except (KeyError, TypeError, ValueError, RecursionError, msgspec.DecodeError):
        return None


def apply_code(
    seller: SellerTerms,
    key: bytes,
    lines: Sequence[QuoteLine],
    currency: str,
    *,
    can_mark_down: bool = True,
    requested_ms: int | None = None,
) -> tuple[str, tuple[QuoteLine, ...]]:
    """Return the code, and the lines with its discount. Raises InvalidInputError if it does not apply.

    A code that has expired since *requested_ms* still applies for `OFFLINE_GRACE_MS`.
    """
    terms = find_terms(seller, key)
    if terms is None:
        raise InvalidInputError(UNKNOWN_CODE)
    priced = compute_total(list_quoted_lines(lines)).lines
    at_ms = seller.now_ms
    if requested_ms is not None and terms.until_ms <= at_ms < terms.until_ms + OFFLINE_GRACE_MS:
        at_ms = requested_ms
    _check_terms(terms, sum_toward_minimum(seller, list_quoted_lines(lines)), currency, at_ms)
    if terms.skus and not any(terms.covers(line["sku"]) for line in lines):
        raise InvalidInputError("The code {name} is for other products of this shop.", name=terms.code)
    is_before_tax = has_net_amounts(seller) if terms.amount_minor else can_mark_down
    weights = [terms.get_base_minor(line, is_before_tax=is_before_tax) for line in priced]
    goods_minor = sum(weights)
    if not goods_minor and any("discounts" in line for line in lines):
        raise InvalidInputError("The code {name} cannot be combined with your own prices.", name=terms.code)
    parts = allocate_by_weight(terms.compute_discount(goods_minor), weights) if goods_minor else weights
    if is_before_tax and not can_mark_down:
        parts = list(_add_tax(priced, parts))
        is_before_tax = False
    label: QuoteLine = {"allowance_reason": terms.code}
    return terms.code, tuple(
        cast("QuoteLine", line.quoted | discount_line(line, part_minor, is_before_tax=is_before_tax) | label)
        if part_minor
        else line.quoted
        for line, part_minor in zip(priced, parts, strict=True)
    )


def has_net_amounts(seller: SellerTerms) -> bool:
    """Return whether "10 off 50" means before tax, as it does where sales tax is added at the till."""
    return seller.tax_origin.country in REGIONAL_TAX_COUNTRIES


def sum_toward_minimum(seller: SellerTerms, items: Iterable[PricedItem]) -> int:
    """Return the price, before any discount, that is compared with a code's minimum."""
    total = compute_total((omit_fields(line, "markdown_minor"), quantity) for line, quantity in items)
    return sum(_get_discountable_minor(line, is_before_tax=has_net_amounts(seller)) for line in total.lines)


def _get_discountable_minor(line: PricedLine, *, is_before_tax: bool) -> int:
    if line.is_deposit or "discounts" in line.quoted:
        return 0
    return line.amount_minor if is_before_tax else line.gross_minor


def _add_tax(lines: Sequence[PricedLine], parts: Sequence[int]) -> Iterator[int]:
    """Turn parts of the lines' amounts into allowances, which include tax, such that their net sum is exact."""
    sums = Counter[TaxRate]()
    for line, part_minor in zip(lines, parts, strict=True):
        before_minor = line.tax.compute_tax(sums[line.tax])
        sums[line.tax] += 0 if line.tax_included else part_minor
        tax_minor = line.tax.compute_tax(sums[line.tax]) - before_minor
        yield line.gross_minor if part_minor == line.amount_minor else part_minor + tax_minor


def _check_terms(terms: CodeTerms, goods_minor: int, currency: str, now_ms: int) -> None:
    if now_ms < terms.from_ms:
        raise InvalidInputError("The code {name} is not valid yet.", name=terms.code)
    if now_ms >= terms.until_ms:
        raise InvalidInputError("The code {name} has expired.", name=terms.code)
    if terms.is_used_up:
        raise InvalidInputError("The code {name} has been used up.", name=terms.code)
    if (terms.amount_minor or terms.minimum_minor) and terms.currency != currency:
        raise InvalidInputError("The code {name} is for another currency.", name=terms.code)
    if goods_minor < terms.minimum_minor:
        raise InvalidInputError(
            "The code {name} needs at least {amount} of this shop's goods.",
            name=terms.code,
            amount=format_money(terms.minimum_minor, currency),
        )


def _get_record_key(key: bytes) -> bytes:
    return hashlib.sha256(key).hexdigest().encode()


# The seller's side


def load_code(tx: Transaction, code: str) -> OwnCode | None:
    """Return one of this member's codes, given in normalized form, or None."""
    stored = tx.meta.get(_META_PREFIX + code)
    return None if stored is None else msgspec.json.decode(stored, type=OwnCode)


def list_codes(tx: Transaction) -> list[OwnCode]:
    """Return this member's codes, sorted."""
    return [own for name in tx.meta.list_names(_META_PREFIX) if (own := load_code(tx, name.removeprefix(_META_PREFIX)))]


def find_order_terms(tx: Transaction, order: OrderState) -> CodeTerms | None:
    """Return the current terms of the code that a sale still benefits from, or None."""
    code = (order.quote or {}).get("discount_code")
    is_applied = code and any(line.quoted.get("allowance_reason") == code for line in order.lines)
    return own.terms if is_applied and (own := load_code(tx, code or "")) else None


def save_code(tx: Transaction, context: NodeContext, own: OwnCode) -> None:
    """Store a code, and publish its terms if they have changed or it has reached its limit."""
    code = own.terms.code
    is_used_up = own.max_uses is not None and tx.table(OrderTable).count_discount_uses(code) >= own.max_uses
    own = replace(own, terms=replace(own.terms, is_used_up=is_used_up))
    if own != load_code(tx, code):
        tx.meta.set(_META_PREFIX + code, msgspec.json.encode(own))
        encrypted = encrypt_terms(own.key, msgspec.msgpack.encode(own.terms), context.env.random_bytes(NONCE_BYTES))
        # Release 0.3 would ignore `skus` and discount everything, so it must not find such terms.
        field = "limited" if own.terms.skus else "encrypted"
        own_records.publish_records(tx, context, [(DISCOUNT_CODE, _get_record_key(own.key), {field: encrypted})])


def delete_code(tx: Transaction, context: NodeContext, own: OwnCode) -> None:
    """Withdraw a code. Orders that have been placed keep their discount."""
    tx.meta.set(_META_PREFIX + own.terms.code, None)
    own_records.publish_records(tx, context, [(DISCOUNT_CODE, _get_record_key(own.key), None)])


def is_within_limit(tx: Transaction, thread_id: bytes, order: OrderState) -> bool:
    """Return whether one more unsecured order may hold a use of its code, if it has one.

    As with stock, such orders together hold only a share of the uses that are left. One of them always may.
    """
    code = (order.quote or {}).get("discount_code")
    own = load_code(tx, code) if code else None
    if own is None or own.max_uses is None:
        return True
    percent = limits.get_share_percent(tx, thread_id)
    used, unsecured = tx.table(OrderTable).count_other_discount_uses(own.terms.code, thread_id)
    share = (own.max_uses - (used - unsecured)) * percent // 100
    return unsecured < max(share, 1 if percent else 0)


def is_use_missing(tx: Transaction, thread_id: bytes, order: OrderState) -> bool:
    """Return whether an order's quote has a code of which the order holds no use, and none is left."""
    code = (order.quote or {}).get("discount_code")
    if not code or tx.table(OrderTable).get_discount_use(thread_id) == code:
        return False
    own = load_code(tx, code)
    return own is None or own.terms.is_used_up


def update_use(
    tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState, can_hold: Callable[[], bool]
) -> bool:
    """Count a placed sale toward its code's limit, or give its use back.

    Returns False if it needs one and none is left. A sale that is not accepted yet gets one only if it *can_hold*
    anything. Otherwise it keeps its price, and waits for payment or the seller.
    """
    if not any("discount_code" in event.body for event in order.history):
        return True
    status = get_shown_status(order)
    is_placed = status is OrderStatus.ORDERED or (order.number and status is not OrderStatus.CANCELED)
    # The quote decides, since a buyer can change their request while it is on its way.
    code = (order.quote or {}).get("discount_code", "") if is_placed else ""
    previous = tx.table(OrderTable).get_discount_use(thread_id)
    if code == previous:
        return True
    if code and not order.number:
        if is_use_missing(tx, thread_id, order):
            return False
        if not can_hold():
            code = ""
    tx.table(OrderTable).set_discount_use(thread_id, code)
    for changed in filter(None, (load_code(tx, code), load_code(tx, previous))):
        save_code(tx, context, changed)
    return True
