"""Operations on the member's private shopping lists and saved product preferences."""

from __future__ import annotations

import json

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.schemas import Json
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.core.rpc import LegacyOperation
from coopnode.shopping import models
from coopnode.shopping.match_models import LinePreference
from coopnode.shopping.models import ShoppingList
from coopnode.shopping.parser import parse
from coopnode.storage import Transaction
from coopnode.storage.tables.shopping import ShoppingListRow

MAX_LISTS, MAX_NAME_CHARS = 200, 100


def save_shopping_list(
    tx: Transaction, context: NodeContext, *, name: str, text: str = "", link: str = ""
) -> tuple[Json, PostCommit]:
    """Save a named list from its text, or from a link that also carries product choices."""
    name = " ".join(name.split())
    if not 1 <= len(name) <= MAX_NAME_CHARS:
        raise InvalidInputError("The list name must have 1 to {limit} characters.", limit=MAX_NAME_CHARS)
    shopping_list = models.decode_list_link(link) if link else ShoppingList(text)
    lines = shopping_list.parse_lines()
    if not lines:
        raise InvalidInputError("The list is empty.")
    if tx.shopping.get_list(name) is None and len(tx.shopping.list_all()) >= MAX_LISTS:
        raise InvalidInputError("You have reached the limit of {limit} lists. Remove one first.", limit=MAX_LISTS)
    tx.shopping.save_list(ShoppingListRow(name, models.encode_list_link(shopping_list), context.env.now_ms()))
    return {"name": name, "lines": len(lines)}, PostCommit()


def remove_shopping_list(tx: Transaction, context: NodeContext, *, name: str) -> tuple[Json, PostCommit]:
    """Delete a list."""
    if not tx.shopping.delete_list(name):
        raise _list_not_found(name)
    return {"name": name}, PostCommit()


def show_shopping_lists(tx: Transaction, context: NodeContext, *, name: str | None = None) -> tuple[Json, PostCommit]:
    """Return all lists, or the named list with its lines."""
    if name is None:
        summaries = [
            {"name": saved_list.name, "link": saved_list.encoded, "changed_ms": saved_list.changed_ms}
            for saved_list in tx.shopping.list_all()
        ]
        return {"lists": summaries}, PostCommit()
    saved_list = tx.shopping.get_list(name)
    if saved_list is None:
        raise _list_not_found(name)
    shopping_list = models.decode_list_link(saved_list.encoded)
    return {
        "name": name,
        "text": shopping_list.text,
        "link": saved_list.encoded,
        "lines": [line.raw for line in shopping_list.parse_lines()],
    }, PostCommit()


def set_product_preference(
    tx: Transaction, context: NodeContext, *, line: str, only: list[int] | None = None, never: list[int] | None = None
) -> tuple[Json, PostCommit]:
    """Save which products to use or avoid for a line on any list. With neither, clear the preference."""
    parsed_line = parse.parse_line(line)
    if parsed_line is None:
        raise InvalidInputError("Enter the item that this preference applies to, such as flour.")
    choice = LinePreference(frozenset(only or ()), frozenset(never or ()))
    save_preferences(tx, ShoppingList(line).with_preference(parsed_line, choice), [models.get_line_key(parsed_line)])
    return {
        "words": models.get_line_key(parsed_line),
        "only": sorted(choice.only),
        "never": sorted(choice.never),
    }, PostCommit()


def load_preferences(tx: Transaction) -> dict[str, LinePreference]:
    """Return the saved product preferences by search words."""
    return models.deserialize_preferences(
        {words: json.loads(choice) for words, choice in tx.shopping.get_choices().items()}
    )


def save_preferences(tx: Transaction, shopping_list: ShoppingList, keys: list[str]) -> None:
    """Save the list's choices for `keys`, clearing the preferences of those without one."""
    packed = models.serialize_preferences(shopping_list.preferences)
    for key in keys:
        tx.shopping.save_choice(key, json.dumps(packed[key]) if key in packed else "")


def _list_not_found(name: str) -> NotFoundError:
    return NotFoundError(
        "List '{name}' does not exist. Run `coopnode shopping-list show` to see your lists.", name=name
    )


OPERATIONS = (
    LegacyOperation("shopping_list.keep", save_shopping_list),
    LegacyOperation("shopping_list.remove", remove_shopping_list),
    LegacyOperation("shopping_list.show", show_shopping_lists, is_read_only=True),
    LegacyOperation("shopping_list.choose", set_product_preference),
)
