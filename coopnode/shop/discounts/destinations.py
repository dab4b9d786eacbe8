"""Discounts and commissions in the review after a recovery. No public price shows a planted one."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.common.money import format_minor
from coopnode.node.state import destinations, own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.discounts import DISCOUNT
from coopnode.protocol.catalog.records import POLICY, try_decode_record
from coopnode.protocol.orders.commissions import LICENSE
from coopnode.shop.discounts import codes


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield this member's codes, member discounts and storefront commissions."""
    for own in codes.list_codes(tx):
        terms = own.terms
        percent = f"{terms.discount_bp / 100:g}%"
        amount = format_minor(terms.amount_minor, terms.currency) if terms.amount_minor else percent
        label = Message("Discount code {name}", name=terms.code)
        yield Destination(_get_key(terms), label, amount, partial(_remove, terms.code))
    if shop.keys is not None:
        yield from _iter_published(tx, shop.keys.identity.member_id)


def _iter_published(tx: Transaction, member_id: bytes) -> Iterator[Destination]:
    for collection in (DISCOUNT, POLICY):
        for key, value in own_records.load_own_collection(tx, member_id, collection).items():
            record = try_decode_record(collection, key, value) or {}
            name = key.decode(errors="replace").rpartition("/")[2]
            if collection == DISCOUNT:
                label = Message("Member discount {name}", name=name)
                rate_bp = record.get("discount_bp", 0)
            elif record.get("kind") == LICENSE and (rate_bp := record.get("commission_bp", 0)):
                label = Message("Storefront commission {name}", name=name)
            else:
                continue
            yield Destination(
                DestinationKey(destinations.TRADING_TERMS, f"{collection} {key.hex()} {value.hex()}"),
                label,
                f"{rate_bp / 100:g}%" if rate_bp else "",
                partial(_unpublish, collection, key),
            )


def _unpublish(collection: str, key: bytes, tx: Transaction, context: NodeContext) -> None:
    own_records.publish_records(tx, context, [(collection, key, None)])


def require_confirmed(tx: Transaction, terms: codes.CodeTerms | None) -> None:
    """Raise InvalidInputError if one of this member's codes is paused."""
    if terms is not None and destinations.is_paused(tx, _get_key(terms)):
        raise InvalidInputError(codes.UNKNOWN_CODE)


def _get_key(terms: codes.CodeTerms) -> DestinationKey:
    return DestinationKey("discount code", f"{terms.code} {terms.discount_bp} {terms.amount_minor}")


def _remove(code: str, tx: Transaction, context: NodeContext) -> None:
    if (own := codes.load_code(tx, code)) is not None:
        codes.delete_code(tx, context, own)
