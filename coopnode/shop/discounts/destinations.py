"""Discount codes in the review after a recovery. Nobody else sees them, so a planted one would go unnoticed."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.common.money import format_minor
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.storage import Transaction
from coopnode.shop.discounts import codes


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield this member's codes."""
    for own in codes.list_codes(tx):
        terms = own.terms
        percent = f"{terms.discount_bp / 100:g}%"
        amount = format_minor(terms.amount_minor, terms.currency) if terms.amount_minor else percent
        label = Message("Discount code {name}", name=terms.code)
        yield Destination(_get_key(terms), label, amount, partial(_remove, terms.code))


def require_confirmed(tx: Transaction, terms: codes.CodeTerms | None) -> None:
    """Raise InvalidInputError if one of this member's codes is paused."""
    if terms is not None and destinations.is_paused(tx, _get_key(terms)):
        raise InvalidInputError(codes.UNKNOWN_CODE)


def _get_key(terms: codes.CodeTerms) -> DestinationKey:
    return DestinationKey("discount code", f"{terms.code} {terms.discount_bp} {terms.amount_minor}")


def _remove(code: str, tx: Transaction, context: NodeContext) -> None:
    if (own := codes.load_code(tx, code)) is not None:
        codes.delete_code(tx, context, own)
