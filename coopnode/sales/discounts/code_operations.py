"""RPC operations on this member's discount codes."""

from __future__ import annotations

import re
from base64 import b32encode

from coopnode.catalog.schemas import PriceSchema
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.inputs import format_period, parse_percentage, parse_period_ms
from coopnode.common.money import parse_price_input
from coopnode.core.context import NodeContext
from coopnode.core.rpc import mutation, query
from coopnode.protocol.crypto.discount_codes import derive_code_key, normalize_code
from coopnode.sales.discounts import codes
from coopnode.sales.discounts.rpc_schemas import (
    DiscountCodeList,
    DiscountCodeView,
    ListDiscountCodes,
    RemoveDiscountCode,
    SetDiscountCode,
)
from coopnode.storage import Transaction

MAX_CODES = 200
"""Keeps the collection small enough for every member's node to store."""


def set_discount_code(tx: Transaction, context: NodeContext, request: SetDiscountCode) -> DiscountCodeView:
    """Create or replace a discount code. Raises InvalidInputError."""
    code = normalize_code(request.code) or b32encode(context.env.random_bytes(10))[:10].decode()
    if not re.match(codes.CODE_PATTERN, code):
        raise InvalidInputError("Use up to 40 letters from A to Z, digits and hyphens.").for_field("code")
    if (existing := codes.load_code(tx, code)) and not request.replace:
        raise InvalidInputError("This code exists already. Edit it, or choose another.").for_field("code")
    if not existing and len(codes.list_codes(tx)) >= MAX_CODES:
        raise InvalidInputError("You already have the maximum of {limit} discounts. Remove one first.", limit=MAX_CODES)
    currency = context.config.currency
    discount_bp = parse_percentage(request.percent or "0", "percent")
    amount_minor = parse_price_input(request.amount or "0", currency, "amount")
    if bool(discount_bp) == bool(amount_minor):
        raise InvalidInputError("Enter either a percentage or an amount.").for_field("percent")
    if request.max_uses is not None and not 1 <= request.max_uses <= 10**9:
        raise InvalidInputError("Enter a number from 1 to {maximum}.", maximum=10**9).for_field("max_uses")
    period_ms = parse_period_ms(request.first_day, request.last_day, context.config.zone, context.env.now_ms())
    minimum_minor = parse_price_input(request.minimum or "0", currency, "minimum")
    terms = codes.CodeTerms(code, discount_bp, amount_minor, minimum_minor, currency, *period_ms)
    own = codes.OwnCode(derive_code_key(code, context.member_id), terms, request.max_uses)
    codes.save_code(tx, context, own)
    return _build_code_view(tx, context, own)


def remove_discount_code(tx: Transaction, context: NodeContext, request: RemoveDiscountCode) -> DiscountCodeView:
    """Withdraw a discount code. Raises NotFoundError."""
    if (own := codes.load_code(tx, normalize_code(request.code))) is None:
        raise NotFoundError("There is no discount named '{name}'.", name=truncate_input(request.code))
    codes.delete_code(tx, context, own)
    return _build_code_view(tx, context, own)


def list_discount_codes(tx: Transaction, context: NodeContext, _: ListDiscountCodes) -> DiscountCodeList:
    """Return this member's discount codes."""
    return DiscountCodeList([_build_code_view(tx, context, own) for own in codes.list_codes(tx)])


def _build_code_view(tx: Transaction, context: NodeContext, own: codes.OwnCode) -> DiscountCodeView:
    terms = own.terms
    amount, minimum = (
        PriceSchema.from_minor(minor, terms.currency) if minor else None
        for minor in (terms.amount_minor, terms.minimum_minor)
    )
    days = format_period(terms.from_ms, terms.until_ms, context.config.zone)
    use_count = tx.orders.count_discount_uses(terms.code)
    return DiscountCodeView(terms.code, terms.discount_bp, amount, minimum, *days, own.max_uses, use_count)


OPERATIONS = (
    mutation(SetDiscountCode, set_discount_code),
    mutation(RemoveDiscountCode, remove_discount_code),
    query(ListDiscountCodes, list_discount_codes),
)
