"""The shopping lists in buyers' and companies' accounts."""

from __future__ import annotations

from coopnode.common.errors import InvalidInputError
from coopnode.modules.shopping import models
from coopnode.modules.shopping.tables import AccountListTable, ShoppingListRow
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.saved_details import MAX_LIST_CHARS, MAX_SHARED_LISTS, AccountLists
from coopnode.shop.buyers.tables.buyer_users import BuyerUserTable

MAX_LISTS = 30
MAX_LIST_NAME_CHARS = 100


def save_list(tx: Transaction, account_id: int, name: str, encoded: str, now_ms: int) -> None:
    """Save a shopping list, encoded as in its link. It replaces one with the same name. Raises InvalidInputError."""
    name = " ".join(name.split())[:MAX_LIST_NAME_CHARS]
    if not name or not name.isprintable():
        raise InvalidInputError("Enter a name for the list.")
    shopping_list = models.decode_list_link(encoded)
    encoded = models.encode_list_link(shopping_list)
    if max(len(encoded), len(shopping_list.text)) > MAX_LIST_CHARS:
        raise InvalidInputError("This list is too long to save. Shorten it first.")
    limit = MAX_LISTS if tx.table(BuyerUserTable).is_personal(account_id) else MAX_SHARED_LISTS
    if len({name, *(row.name for row in tx.table(AccountListTable).list_lists(account_id))}) > limit:
        raise InvalidInputError("You can save up to {limit} lists. Delete one first.", limit=limit)
    tx.table(AccountListTable).save_list(account_id, ShoppingListRow(name, encoded, now_ms))


def load_lists(tx: Transaction, account_id: int) -> dict[str, str]:
    """Return an account's encoded lists by name."""
    return {row.name: row.encoded for row in tx.table(AccountListTable).list_lists(account_id)}


LISTS = AccountLists(load_lists, save_list)
