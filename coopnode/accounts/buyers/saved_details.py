"""An account's addresses and shopping lists."""

from __future__ import annotations

import msgspec

from coopnode.common.errors import InvalidInputError
from coopnode.modules.shopping import models as shopping_models
from coopnode.modules.shopping.tables import ShoppingListRow
from coopnode.sales import addresses
from coopnode.sales.schemas import PostalAddress
from coopnode.storage import Transaction

MAX_ADDRESSES, MAX_SHARED_ADDRESSES, MAX_LISTS = 10, 200, 30
MAX_SHARED_LISTS = 200
MAX_LIST_NAME_CHARS, MAX_LIST_CHARS = 100, 20_000


def list_addresses(tx: Transaction, account_id: int) -> dict[int, PostalAddress]:
    """Return an account's addresses by ID. The first is the default."""
    rows = tx.buyer_accounts.list_addresses(account_id)
    return {address_id: msgspec.json.decode(data, type=PostalAddress) for address_id, data in rows.items()}


def check_address(address: PostalAddress) -> PostalAddress:
    """Return a complete address with its postal code normalized. Raises InvalidInputError."""
    if missing := addresses.list_missing_fields(address):
        labels = addresses.join_labels([addresses.FIELD_LABELS[name] for name in missing])
        raise InvalidInputError("The address is incomplete. Enter: {fields}.", fields=labels)
    address = msgspec.structs.replace(address, postcode=addresses.parse_postcode(address.country, address.postcode))
    addresses.check_region(address)
    return address


def save_address(
    tx: Transaction, account_id: int, address: PostalAddress, address_id: int = 0, *, is_default: bool = False
) -> None:
    """Replace the address with *address_id*, or add it if there is no such address. Raises InvalidInputError."""
    address, saved = check_address(address), list_addresses(tx, account_id)
    if address_id not in saved:
        limit = MAX_ADDRESSES if tx.buyer_users.is_personal(account_id) else MAX_SHARED_ADDRESSES
        if len(saved) >= limit:
            raise InvalidInputError("You can save up to {limit} addresses. Delete one first.", limit=limit)
        address_id = max(saved, default=0) + 1
    is_default = is_default or address_id == next(iter(saved), address_id)
    tx.buyer_accounts.save_address(account_id, address_id, msgspec.json.encode(address), is_default=is_default)


def save_list(tx: Transaction, account_id: int, name: str, encoded: str, now_ms: int) -> None:
    """Save a shopping list, encoded as in its link. It replaces one with the same name. Raises InvalidInputError."""
    name = " ".join(name.split())[:MAX_LIST_NAME_CHARS]
    if not name or not name.isprintable():
        raise InvalidInputError("Enter a name for the list.")
    shopping_list = shopping_models.decode_list_link(encoded)
    encoded = shopping_models.encode_list_link(shopping_list)
    if max(len(encoded), len(shopping_list.text)) > MAX_LIST_CHARS:
        raise InvalidInputError("This list is too long to save. Shorten it first.")
    limit = MAX_LISTS if tx.buyer_users.is_personal(account_id) else MAX_SHARED_LISTS
    if len({name, *(row.name for row in tx.buyer_accounts.list_lists(account_id))}) > limit:
        raise InvalidInputError("You can save up to {limit} lists. Delete one first.", limit=limit)
    tx.buyer_accounts.save_list(account_id, ShoppingListRow(name, encoded, now_ms))
