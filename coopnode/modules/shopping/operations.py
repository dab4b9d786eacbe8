"""Operations on the member's private shopping lists and saved product preferences."""

from __future__ import annotations

import json

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.modules.shopping import models
from coopnode.modules.shopping.match_models import LinePreference
from coopnode.modules.shopping.models import ShoppingList
from coopnode.modules.shopping.parser import parse
from coopnode.modules.shopping.rpc_schemas import (
    GetShoppingList,
    ListShoppingLists,
    ProductPreferenceView,
    RemovedShoppingList,
    RemoveShoppingList,
    SavedListCollection,
    SavedListSummary,
    SavedListView,
    SaveShoppingList,
    SetProductPreference,
)
from coopnode.modules.shopping.tables import ShoppingListRow, ShoppingTable
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction

MAX_LISTS = 200
MAX_NAME_CHARS = 100
MAX_BUYER_PREFERENCES = 500
MEMBER_ACCOUNT = 0
"""Stands for the node's own member where a buyer's account ID is expected."""


def save_shopping_list(tx: Transaction, context: NodeContext, request: SaveShoppingList) -> SavedListView:
    """Save a shopping list, replacing any with the same name."""
    name = " ".join(request.name.split())
    if not 1 <= len(name) <= MAX_NAME_CHARS:
        raise InvalidInputError("The list name must have 1 to {limit} characters.", limit=MAX_NAME_CHARS)
    shopping_list = models.decode_list_link(request.encoded) if request.encoded else ShoppingList(request.text)
    if not shopping_list.parse_lines():
        raise InvalidInputError("The list is empty.")
    if tx.table(ShoppingTable).get_list(name) is None and len(tx.table(ShoppingTable).list_all()) >= MAX_LISTS:
        raise InvalidInputError("You have reached the limit of {limit} lists. Remove one first.", limit=MAX_LISTS)
    row = ShoppingListRow(name, models.encode_list_link(shopping_list), context.env.now_ms())
    tx.table(ShoppingTable).save_list(row)
    return _build_list_view(row, shopping_list)


def remove_shopping_list(tx: Transaction, context: NodeContext, request: RemoveShoppingList) -> RemovedShoppingList:
    """Delete a saved shopping list."""
    if not tx.table(ShoppingTable).delete_list(request.name):
        raise _list_not_found(request.name)
    return RemovedShoppingList(request.name)


def list_shopping_lists(tx: Transaction, context: NodeContext, request: ListShoppingLists) -> SavedListCollection:
    """Return all saved shopping lists."""
    return SavedListCollection(
        [SavedListSummary(row.name, row.encoded, row.updated_at_ms) for row in tx.table(ShoppingTable).list_all()]
    )


def get_shopping_list(tx: Transaction, context: NodeContext, request: GetShoppingList) -> SavedListView:
    """Return a saved shopping list with its lines."""
    row = tx.table(ShoppingTable).get_list(request.name)
    if row is None:
        raise _list_not_found(request.name)
    return _build_list_view(row, models.decode_list_link(row.encoded))


def set_product_preference(
    tx: Transaction, context: NodeContext, request: SetProductPreference
) -> ProductPreferenceView:
    """Save or clear which products to use or avoid for a shopping list item."""
    line = parse.parse_line(request.line)
    if line is None:
        raise InvalidInputError("Enter the item that this preference applies to, such as flour.")
    key = models.get_line_key(line)
    preference = LinePreference(frozenset(map(int, request.only)), frozenset(map(int, request.exclude)))
    save_preferences(tx, ShoppingList(request.line).with_preference(line, preference), [key])
    return ProductPreferenceView(key, sorted(preference.only), sorted(preference.exclude))


def load_preferences(tx: Transaction, account_id: int = MEMBER_ACCOUNT) -> dict[str, LinePreference]:
    """Return the saved product preferences, keyed by shopping list line (see `models.get_line_key`)."""
    rows = tx.table(ShoppingTable).get_preferences(account_id)
    return models.deserialize_preferences({key: json.loads(preference) for key, preference in rows.items()})


def save_preferences(
    tx: Transaction, shopping_list: ShoppingList, keys: list[str], account_id: int = MEMBER_ACCOUNT
) -> None:
    """Remember a shopping list's product preferences for the lines in *keys*, for use in later lists.

    If such a line has no preference, the one saved earlier is deleted.
    """
    packed = models.serialize_preferences(shopping_list.preferences)
    for key in keys:
        tx.table(ShoppingTable).save_preference(key, json.dumps(packed[key]) if key in packed else "", account_id)
    if account_id != MEMBER_ACCOUNT:
        tx.table(ShoppingTable).prune_preferences(account_id, MAX_BUYER_PREFERENCES)


def _build_list_view(row: ShoppingListRow, shopping_list: ShoppingList) -> SavedListView:
    lines = [line.raw for line in shopping_list.parse_lines()]
    return SavedListView(row.name, row.encoded, row.updated_at_ms, shopping_list.text, lines)


def _list_not_found(name: str) -> NotFoundError:
    return NotFoundError(
        "List '{name}' does not exist. Run `coopnode shopping-list list` to see your lists.", name=name
    )


OPERATIONS = (
    mutation(SaveShoppingList, save_shopping_list),
    mutation(RemoveShoppingList, remove_shopping_list),
    query(ListShoppingLists, list_shopping_lists),
    query(GetShoppingList, get_shopping_list),
    mutation(SetProductPreference, set_product_preference),
)
