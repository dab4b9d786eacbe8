"""RPC operations for the discounts that members give each other.

Discounts are visible only to members.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

from coopnode.catalog import publication_status
from coopnode.catalog.queries import CatalogReader
from coopnode.common import money
from coopnode.common.errors import InvalidInputError, NotFoundError, ParseError, truncate_input
from coopnode.common.schemas import Json
from coopnode.core import own_records
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation, parse_date_ms, parse_member_id
from coopnode.protocol.catalog import discounts, records
from coopnode.protocol.catalog.discounts import (
    CRITERION,
    DISCOUNT,
    MAX_DISCOUNT_RULES,
    MEMBERS,
    MUTUAL,
    NAMED,
    DiscountRule,
)
from coopnode.protocol.governance import parameters
from coopnode.protocol.limits import MAX_KEY_BYTES
from coopnode.protocol.treasury.sales import DAY_MS
from coopnode.sales.cart.seller_terms import SellerTerms
from coopnode.storage import Transaction

_PASSTHROUGH_FIELDS = (
    "audience",
    "criterion",
    "category",
    "tag",
    "skus",
    "min_quantity",
    "applies_to_tiers",
    "until_ms",
)
_QUANTITY_PATTERN = re.compile(r"[1-9][0-9]{0,8}", re.ASCII)


def set_discount(
    tx: Transaction,
    context: NodeContext,
    /,
    *,
    name: str,
    audience: str = MEMBERS,
    criterion: str = "",
    members: Sequence[str] = (),
    skus: Sequence[str] = (),
    applies_to_tiers: bool = False,
    **typed: str,
) -> tuple[Json, PostCommit]:
    """Create or replace a named discount from user input. Raises InvalidInputError.

    Text fields: `percent` ("7.5") or `price` ("12.90") with `currency`; `category` ("Food > Bread"); `tag`;
    `min_quantity`; `until` ("2026-12-31"). *members* are hex IDs.
    """
    value: dict[str, Any] = {
        "name": " ".join(name.split()),
        "audience": audience,
        **_parse_amount(typed, context.config.currency),
    }
    if audience == CRITERION:
        value["criterion"] = criterion
    if audience == NAMED:
        value["members"] = sorted({parse_member_id(member) for member in members})
    if skus:
        value["skus"] = list(dict.fromkeys(skus))
    if applies_to_tiers:
        value["applies_to_tiers"] = True
    _validate_discount(context, value | _parse_conditions(typed))
    key, existing = _make_key(name), own_records.get_own_records(tx, context, DISCOUNT)
    if key not in existing and len(existing) >= MAX_DISCOUNT_RULES:
        raise InvalidInputError(
            "You already have the maximum of {limit} discounts. Remove one first.", limit=MAX_DISCOUNT_RULES
        )
    return _save_discount(tx, context, key, value | _parse_conditions(typed))


def remove_discount(tx: Transaction, context: NodeContext, *, name: str) -> tuple[Json, PostCommit]:
    """Delete a discount."""
    key = _make_key(name)
    if own_records.get_own_record(tx, context, DISCOUNT, key) is None:
        raise NotFoundError("There is no discount named '{name}'.", name=truncate_input(name))
    return _save_discount(tx, context, key, None)


def list_discounts(tx: Transaction, context: NodeContext) -> tuple[Json, PostCommit]:
    """Return this member's discounts and those that others offer it."""
    catalog, now_ms = CatalogReader(tx, context), context.env.now_ms()
    membership, offered = context.membership, []
    for member_id in () if membership is None else membership.roster.current:
        terms = SellerTerms(tx, context, member_id)
        rules = [] if terms.is_own else terms.list_discounts()
        buyer = terms.get_discount_buyer(context.member_id) if rules else None
        for rule in rules:
            if buyer is not None and discounts.matches_buyer(rule, buyer) and not discounts.is_expired(rule, now_ms):
                effective = {"discount_bp": discounts.get_discount_bp(rule, buyer)} if "discount_bp" in rule else {}
                seller = {"member": member_id.hex(), "member_name": catalog.get_member_name(member_id)}
                offered.append(seller | _serialize_discount({**rule, **effective}, catalog, now_ms))
    own_rules = own_records.get_own_records(tx, context, DISCOUNT).items()
    return {
        "discounts": [
            _serialize_discount(records.decode_record(DISCOUNT, key, value), catalog, now_ms)
            for key, value in own_rules
        ],
        "offered": offered,
        **publication_status.legacy_publication_status(tx, context),
    }, PostCommit()


def _parse_amount(fields: Mapping[str, str], currency: str) -> Json:
    """Parse the percentage or fixed unit price. Raises InvalidInputError."""
    percent, price = fields.get("percent", "").strip().rstrip("%"), fields.get("price", "").strip()
    if bool(percent) == bool(price):
        raise InvalidInputError("Enter either a percentage or a fixed unit price.")
    currency = fields.get("currency", "").strip().upper() or currency
    try:
        if price:
            return {"unit_price_minor": money.parse_price(price, currency), "currency": currency}
        discount_bp, remainder = divmod(money.parse_quantity(percent), 10)
    except ParseError as error:
        raise InvalidInputError("{reason:sentence}", reason=error) from error
    if remainder or not 0 < discount_bp <= discounts.BASIS_POINTS:
        raise InvalidInputError("Enter a percentage above 0 and up to 100, such as 10 or 7.5.")
    return {"discount_bp": discount_bp}


def _parse_conditions(fields: Mapping[str, str]) -> Json:
    """Parse the discount's scope and end date. Raises InvalidInputError."""
    conditions: Json = {}
    if category := [segment.strip() for segment in fields.get("category", "").split(">") if segment.strip()]:
        conditions["category"] = category
    if tag := fields.get("tag", "").strip():
        conditions["tag"] = tag
    if min_quantity := fields.get("min_quantity", "").strip():
        if not _QUANTITY_PATTERN.fullmatch(min_quantity):
            raise InvalidInputError("Enter the minimum quantity as a whole number, such as 10.")
        conditions["min_quantity"] = int(min_quantity)
    if day := fields.get("until", "").strip():
        conditions["until_ms"] = parse_date_ms(day) + DAY_MS - 1
    return conditions


def _save_discount(
    tx: Transaction, context: NodeContext, key: bytes, value: dict[str, Any] | None
) -> tuple[Json, PostCommit]:
    post_commit = own_records.publish_records(tx, context, [(DISCOUNT, key, value)])
    return publication_status.legacy_publication_status(tx, context), post_commit


def _make_key(name: str) -> bytes:
    key = " ".join(name.casefold().split()).encode()
    if not key:
        raise InvalidInputError("Enter a name for the discount. Buyers see it next to the price.")
    if len(key) > MAX_KEY_BYTES:
        raise InvalidInputError("The discount name is too long.")
    return key


def _validate_discount(context: NodeContext, value: Mapping[str, Any]) -> None:
    """Reject a discount that is well-formed but could never apply."""
    roster, audience = context.require_membership().roster, value.get("audience")
    if audience == NAMED and not value.get("members"):
        raise InvalidInputError("Select the members who get this discount.")
    if not all(map(roster.is_member, value.get("members", ()))):
        raise InvalidInputError("One of the selected members is not a current member of the co-op.")
    if audience == CRITERION and value.get("criterion") not in parameters.get_criteria(roster.policy):
        raise InvalidInputError("Unknown criterion. Run `coopnode policy list` to see the voted criteria.")
    if audience == MUTUAL and "discount_bp" not in value:
        raise InvalidInputError("A reciprocal discount must be a percentage, not a fixed price.")
    if "until_ms" in value and value["until_ms"] < context.env.now_ms():
        raise InvalidInputError("The discount end date is in the past. Choose a later date.")


def _serialize_discount(rule: DiscountRule, catalog: CatalogReader, now_ms: int) -> Json:
    price = None
    if "unit_price_minor" in rule:
        amount_minor, currency = rule["unit_price_minor"], rule["currency"]
        price = {"minor": amount_minor, "currency": currency, "text": money.format_minor(amount_minor, currency)}
    return {
        "name": rule["name"],
        **{name: rule.get(name) for name in _PASSTHROUGH_FIELDS},
        "members": [
            {"member": member_id.hex(), "member_name": catalog.get_member_name(member_id)}
            for member_id in rule.get("members", ())
        ],
        "discount_bp": rule.get("discount_bp"),
        "price": price,
        "is_over": discounts.is_expired(rule, now_ms),
    }


OPERATIONS = (
    LegacyOperation("discount.set", set_discount),
    LegacyOperation("discount.remove", remove_discount),
    LegacyOperation("discount.list", list_discounts, is_read_only=True),
)
