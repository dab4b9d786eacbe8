"""RPC operations for the discounts that members give each other, and for discount codes.

All members can read member discounts. Confidential ones are price lists; see `shop.orders.customer_accounts`.
"""

from __future__ import annotations

import re
from base64 import b32encode
from datetime import tzinfo
from typing import Any

from coopnode.common import money
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.inputs import format_last_day, format_period, parse_last_day_ms, parse_percentage, parse_period_ms
from coopnode.common.money import parse_price_input
from coopnode.common.text import fold_name
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.own_records import omit_empty
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import discounts, records
from coopnode.protocol.catalog.discounts import CRITERION, DISCOUNT, MAX_DISCOUNT_RULES, MUTUAL, DiscountRule
from coopnode.protocol.crypto.discount_codes import derive_code_key, normalize_code
from coopnode.protocol.governance import parameters
from coopnode.protocol.limits import MAX_KEY_BYTES
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.discounts import codes
from coopnode.shop.discounts import rpc_schemas as schemas
from coopnode.shop.orders.tables.orders import OrderTable

_QUANTITY_PATTERN = re.compile(r"[1-9][0-9]{0,8}", re.ASCII)
MAX_CODES = 200
"""Keeps the collection small enough for every member's node to store."""


def set_discount(tx: Transaction, context: NodeContext, request: schemas.SetDiscount) -> schemas.SavedDiscount:
    """Create or replace a named discount from user input. Raises InvalidInputError."""
    audience = request.audience
    record = {"name": " ".join(request.name.split()), "audience": audience}
    record |= _parse_amount(request, context.config.currency)
    criterion = request.criterion if audience == CRITERION else None
    record = omit_empty({**record, "criterion": criterion, **_parse_conditions(request, context.config.zone)})
    _validate_discount(context, record)
    if not request.allow_unknown_skus:
        _require_known_skus(tx, context, request.skus)
    key = _make_key(request.name)
    existing = _load_own_discounts(tx, context)
    if key not in existing and len(existing) >= MAX_DISCOUNT_RULES:
        raise InvalidInputError(
            "You already have the maximum of {limit} discounts. Remove one first.", limit=MAX_DISCOUNT_RULES
        )
    saved = _save_discount(tx, context, key, record)
    return schemas.SavedDiscount(saved.publication, _list_unknown_skus(tx, context, request.skus))


def remove_discount(tx: Transaction, context: NodeContext, request: schemas.RemoveDiscount) -> PublishResult:
    """Delete a discount."""
    key = _make_key(request.name)
    if key not in _load_own_discounts(tx, context):
        raise NotFoundError("There is no discount named '{name}'.", name=truncate_input(request.name))
    return _save_discount(tx, context, key, None)


def list_discounts(tx: Transaction, context: NodeContext, request: schemas.ListDiscounts) -> schemas.DiscountList:
    """Return this member's discounts and the other members' discounts that apply to them."""
    catalog = CatalogReader(tx, context)
    now_ms = context.env.now_ms()
    coop = context.coop
    available = []
    authors = tx.catalogs.get_collection_roots(discounts.DISCOUNT)
    for member_id in () if coop is None else sorted(authors.keys() & coop.state.current):
        terms = SellerTerms(tx, context, member_id)
        rules = [] if terms.is_own else terms.list_published_discounts()
        buyer = terms.get_discount_buyer(context.member_id) if rules else None
        for rule in rules:
            if buyer is not None and discounts.matches_buyer(rule, buyer) and not discounts.is_expired(rule, now_ms):
                effective = {"discount_bp": discounts.get_discount_bp(rule, buyer)} if "discount_bp" in rule else {}
                available.append(_build_view(member_id, {**rule, **effective}, catalog, context))
    own_discounts = [
        _build_view(context.member_id, rule, catalog, context) for rule in _load_own_discounts(tx, context).values()
    ]
    return schemas.DiscountList(get_publication_status(tx, context), own_discounts, available)


def _parse_amount(request: schemas.SetDiscount, default_currency: str) -> DiscountRule:
    """Parse the percentage or fixed unit price. Raises InvalidInputError."""
    percent = request.percent.strip().rstrip("%")
    price = request.price.strip()
    if bool(percent) == bool(price):
        raise InvalidInputError("Enter either a percentage or a fixed unit price.")
    currency = request.currency.strip().upper() or default_currency
    if price:
        return {"unit_price_minor": money.parse_price_input(price, currency, "price"), "currency": currency}
    if not (discount_bp := parse_percentage(percent, "percent")):
        raise InvalidInputError("Enter a percentage above 0 and up to 100, such as 10 or 7.5.").for_field("percent")
    return {"discount_bp": discount_bp}


def _parse_conditions(request: schemas.SetDiscount, zone: tzinfo) -> DiscountRule:
    """Parse the discount's scope and end date. Raises InvalidInputError."""
    min_quantity = request.min_quantity.strip()
    last_day = request.until.strip()
    if min_quantity and not _QUANTITY_PATTERN.fullmatch(min_quantity):
        raise InvalidInputError("Enter the minimum quantity as a whole number, such as 10.").for_field("min_quantity")
    return {
        "category": [segment.strip() for segment in request.category.split(">") if segment.strip()],
        "tag": request.tag.strip(),
        "skus": list(dict.fromkeys(request.skus)),
        "min_quantity": int(min_quantity) if min_quantity else None,
        "applies_to_tiers": request.applies_to_tiers,
        "until_ms": parse_last_day_ms(last_day, zone, "until") if last_day else None,
    }


def _list_unknown_skus(tx: Transaction, context: NodeContext, skus: tuple[str, ...]) -> list[str]:
    seller = SellerTerms(tx, context, context.member_id)
    return [sku for sku in dict.fromkeys(skus) if seller.get_listing(sku) is None]


def _require_known_skus(tx: Transaction, context: NodeContext, skus: tuple[str, ...]) -> None:
    if unknown := _list_unknown_skus(tx, context, skus):
        raise InvalidInputError(
            "'{sku}' is not in your shop. Enter the SKUs of your own published products.",
            sku=truncate_input(unknown[0]),
        ).for_field("skus")


def _save_discount(tx: Transaction, context: NodeContext, key: bytes, record: dict[str, Any] | None) -> PublishResult:
    """Publish a discount, or delete it if *record* is None."""
    own_records.publish_records(tx, context, [(DISCOUNT, key, record)])
    return PublishResult(get_publication_status(tx, context))


def _load_own_discounts(tx: Transaction, context: NodeContext) -> dict[bytes, DiscountRule]:
    """Return this member's discounts by key, in key order."""
    rows = own_records.get_own_records(tx, context, DISCOUNT)
    return {key: records.decode_record(DISCOUNT, key, value) for key, value in rows.items()}


def _make_key(name: str) -> bytes:
    key = fold_name(name).encode()
    if not key:
        raise InvalidInputError("Enter a name for the discount. Buyers see it next to the price.")
    if len(key) > MAX_KEY_BYTES:
        raise InvalidInputError("The discount name is too long.")
    return key


def _validate_discount(context: NodeContext, rule: DiscountRule) -> None:
    """Reject a discount that is well-formed but could never apply."""
    state = context.require_state()
    audience = rule.get("audience")
    if audience == CRITERION and rule.get("criterion") not in parameters.get_criteria(state.policy):
        raise InvalidInputError("Unknown criterion. Run `coopnode policy` to see the voted criteria.")
    if audience == MUTUAL and "discount_bp" not in rule:
        raise InvalidInputError("A reciprocal discount must be a percentage, not a fixed price.")
    if "until_ms" in rule and rule["until_ms"] < context.env.now_ms():
        raise InvalidInputError("The discount end date is in the past. Choose a later date.")


def _build_view(
    seller: bytes, rule: DiscountRule, catalog: CatalogReader, context: NodeContext
) -> schemas.DiscountView:
    return schemas.DiscountView(
        name=rule["name"],
        seller=catalog.get_named_member(seller),
        audience=rule["audience"],
        criterion=rule.get("criterion", ""),
        discount_bp=rule.get("discount_bp"),
        unit_price=PriceSchema.from_minor(rule["unit_price_minor"], rule["currency"])
        if "unit_price_minor" in rule
        else None,
        category=rule.get("category", []),
        tag=rule.get("tag", ""),
        skus=rule.get("skus", []),
        min_quantity=rule.get("min_quantity"),
        applies_to_tiers=rule.get("applies_to_tiers", False),
        until_ms=rule.get("until_ms"),
        until=format_last_day(rule.get("until_ms"), context.config.zone),
        is_expired=discounts.is_expired(rule, context.env.now_ms()),
    )


# This member's discount codes


def set_discount_code(
    tx: Transaction, context: NodeContext, request: schemas.SetDiscountCode
) -> schemas.DiscountCodeView:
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
    terms = codes.CodeTerms(
        code,
        discount_bp,
        amount_minor,
        minimum_minor,
        currency,
        *period_ms,
        skus=_parse_skus(tx, context, request.skus),
    )
    own = codes.OwnCode(derive_code_key(code, context.member_id), terms, request.max_uses)
    codes.save_code(tx, context, own)
    return build_code_view(tx, context, own)


def _parse_skus(tx: Transaction, context: NodeContext, skus: tuple[str, ...]) -> tuple[str, ...]:
    if len(skus) > codes.MAX_CODE_SKUS:
        raise InvalidInputError("Choose at most {limit} products.", limit=codes.MAX_CODE_SKUS).for_field("skus")
    _require_known_skus(tx, context, skus)
    return tuple(dict.fromkeys(skus))


def remove_discount_code(
    tx: Transaction, context: NodeContext, request: schemas.RemoveDiscountCode
) -> schemas.DiscountCodeView:
    """Withdraw a discount code. Raises NotFoundError."""
    if (own := codes.load_code(tx, normalize_code(request.code))) is None:
        raise NotFoundError("There is no discount named '{name}'.", name=truncate_input(request.code))
    codes.delete_code(tx, context, own)
    return build_code_view(tx, context, own)


def list_discount_codes(
    tx: Transaction, context: NodeContext, _: schemas.ListDiscountCodes
) -> schemas.DiscountCodeList:
    """Return this member's discount codes."""
    return schemas.DiscountCodeList([build_code_view(tx, context, own) for own in codes.list_codes(tx)])


def build_code_view(tx: Transaction, context: NodeContext, own: codes.OwnCode) -> schemas.DiscountCodeView:
    """Return one of this member's codes with the number of its uses."""
    terms = own.terms
    amount, minimum = (
        PriceSchema.from_minor(minor, terms.currency) if minor else None
        for minor in (terms.amount_minor, terms.minimum_minor)
    )
    days = format_period(terms.from_ms, terms.until_ms, context.config.zone)
    use_count = tx.table(OrderTable).count_discount_uses(terms.code)
    return schemas.DiscountCodeView(
        terms.code, terms.discount_bp, amount, minimum, *days, own.max_uses, use_count, terms.skus
    )


OPERATIONS = (
    mutation(schemas.SetDiscount, set_discount),
    mutation(schemas.RemoveDiscount, remove_discount),
    query(schemas.ListDiscounts, list_discounts),
    mutation(schemas.SetDiscountCode, set_discount_code),
    mutation(schemas.RemoveDiscountCode, remove_discount_code),
    query(schemas.ListDiscountCodes, list_discount_codes),
)
