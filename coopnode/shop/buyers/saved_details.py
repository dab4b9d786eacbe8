"""An account's addresses and shopping lists."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

import msgspec

from coopnode.common.errors import InvalidInputError
from coopnode.common.features import Providers
from coopnode.common.i18n import join_messages
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.tables.buyer_accounts import BuyerAccountTable
from coopnode.shop.buyers.tables.buyer_users import BuyerUserTable
from coopnode.shop.orders import addresses
from coopnode.shop.orders.schemas import PostalAddress

MAX_ADDRESSES = 10
MAX_SHARED_ADDRESSES = 200
MAX_SHARED_LISTS = 200
MAX_LIST_CHARS = 20_000


class AccountLists(NamedTuple):
    """Access to an account's shopping lists, each encoded as in its link, for moving the account to another site."""

    load: Callable[[Transaction, int], dict[str, str]]
    """Returns them by name, given the account ID."""
    save: Callable[[Transaction, int, str, str, int], None]
    """Takes the account ID, name, list and time in milliseconds. Raises InvalidInputError."""


ACCOUNT_LISTS = Providers[AccountLists]("account_lists")
"""Loads and saves the shopping lists of a buyer's account."""


def list_addresses(tx: Transaction, account_id: int) -> dict[int, PostalAddress]:
    """Return an account's addresses by ID. The first is the default."""
    rows = tx.table(BuyerAccountTable).list_addresses(account_id)
    return {address_id: msgspec.json.decode(data, type=PostalAddress) for address_id, data in rows.items()}


def check_address(address: PostalAddress) -> PostalAddress:
    """Return a complete address with its postal code normalized. Raises InvalidInputError."""
    if missing := addresses.list_missing_fields(address):
        labels = join_messages(addresses.FIELD_LABELS[name] for name in missing)
        raise InvalidInputError("The address is incomplete. Enter: {fields}.", fields=labels)
    address = msgspec.structs.replace(address, postcode=addresses.parse_postcode(address.country, address.postcode))
    addresses.check_region(address)
    return address


def save_address(
    tx: Transaction, account_id: int, address: PostalAddress, address_id: int = 0, *, is_default: bool = False
) -> None:
    """Replace the address with *address_id*, or add it if there is no such address. Raises InvalidInputError."""
    address = check_address(address)
    saved = list_addresses(tx, account_id)
    if address_id not in saved:
        limit = MAX_ADDRESSES if tx.table(BuyerUserTable).is_personal(account_id) else MAX_SHARED_ADDRESSES
        if len(saved) >= limit:
            raise InvalidInputError("You can save up to {limit} addresses. Delete one first.", limit=limit)
        address_id = max(saved, default=0) + 1
    is_default = is_default or address_id == next(iter(saved), address_id)
    tx.table(BuyerAccountTable).save_address(
        account_id, address_id, msgspec.json.encode(address), is_default=is_default
    )
