"""The names and numbers that accounts have in the bookkeeper's software. One mapping serves all export layouts."""

from __future__ import annotations

from msgspec import Struct, field, json

from coopnode.node.storage import Transaction
from coopnode.shop.ledger.accounts import iter_ancestors


class AccountMapping(Struct):
    """Names and numbers by code. Each also applies to the subaccounts that have none of their own."""

    names: dict[str, str] = field(default_factory=dict)
    numbers: dict[str, str] = field(default_factory=dict)


def look_up(values: dict[str, str], code: str) -> str:
    """Return the name or number that applies to a code, or ""."""
    return next(filter(None, map(values.get, iter_ancestors(code))), "")


def load_mapping(tx: Transaction, *, is_coop: bool) -> AccountMapping:
    """Return this node's mapping for the shop's books or the co-op's."""
    return json.decode(tx.meta.get(_get_key(is_coop)) or b"{}", type=AccountMapping)


def save_mapping(tx: Transaction, mapping: AccountMapping, *, is_coop: bool) -> None:
    """Replace a mapping."""
    tx.meta.set(_get_key(is_coop), json.encode(mapping))


def _get_key(is_coop: bool) -> str:
    return "account_mapping/coop" if is_coop else "account_mapping/shop"
