"""The co-op's category tree: a default tree, changed by the members' votes.

A category is identified by its path of IDs, such as ("food", "baking"), which is the same in every language. Votes add,
rename and remove categories but never move one, so a vote does not change what is indexed.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from functools import cache, lru_cache
from pathlib import Path

from msgspec import Struct

from coopnode.common.errors import InvalidInputError
from coopnode.protocol.governance.parameters import CATEGORY_PREFIX

CategoryPath = tuple[str, ...]
"""Category IDs from the root down. The empty path is the root."""
LANGUAGES = ("en", "de", "fr")
LABEL_SEPARATOR = "|"
MAX_DEPTH = 4
_ID_PATTERN = re.compile("[a-z0-9]+")


class Category(Struct, frozen=True):
    """One category of the tree."""

    path: CategoryPath
    labels: tuple[str, ...]
    """In the order of `LANGUAGES`. The first stands in for any that is missing."""
    keywords: tuple[str, ...] = ()

    @property
    def id(self) -> str:
        """The path as it appears in URLs and commands: food/baking."""
        return "/".join(self.path)

    def get_label(self, language: str) -> str:
        """Return the label in a language such as "de" or "de-CH", or else in English."""
        return dict(zip(LANGUAGES, self.labels, strict=False)).get(language[:2]) or self.labels[0]


class CategoryTree:
    """An immutable tree. Iteration yields each category before its subcategories."""

    def __init__(self, categories: Iterable[Category]) -> None:
        """Build the tree from categories that follow their parents. Those without a parent are dropped."""
        self._categories: dict[CategoryPath, Category] = {}
        self._children: dict[CategoryPath, list[Category]] = {(): []}
        for category in categories:
            if category.path[:-1] in self._children:
                self._categories[category.path] = category
                self._children[category.path[:-1]].append(category)
                self._children[category.path] = []

    def __iter__(self) -> Iterator[Category]:
        return self._walk(())

    def get(self, path: CategoryPath) -> Category | None:
        """Return the category with this path, if any."""
        return self._categories.get(path)

    def list_ancestors(self, path: CategoryPath) -> tuple[Category, ...]:
        """Return the categories along *path* from the top, as far as they exist."""
        prefixes = (path[:depth] for depth in range(1, len(path) + 1))
        return tuple(self._categories[prefix] for prefix in prefixes if prefix in self._categories)

    def _walk(self, path: CategoryPath) -> Iterator[Category]:
        for child in self._children[path]:
            yield child
            yield from self._walk(child.path)


@cache
def get_default_tree() -> CategoryTree:
    """Return the tree of a co-op that has not voted on its categories."""
    categories: list[Category] = []
    path: CategoryPath = ()
    for line in Path(__file__).with_name("default_tree.txt").read_text("utf-8").splitlines():
        if not line.startswith("#"):
            name, *labels, keywords = line.split(" | ")
            path = (*path[: name.count(" ")], name.strip())
            categories.append(Category(path, tuple(labels), tuple(keywords.split())))
    return CategoryTree(categories)


def build_tree(policy: Mapping[str, int | str]) -> CategoryTree:
    """Return the tree that results from a co-op's policy parameters."""
    changes = ((name, str(value)) for name, value in policy.items() if name.startswith(CATEGORY_PREFIX))
    return _apply_changes(tuple(sorted(changes)))


def parse_category_id(text: str) -> CategoryPath:
    """Return the path of a category ID such as "food/baking". The category need not exist."""
    return tuple(filter(None, map(str.strip, text.replace(">", "/").split("/"))))


def parse_parameter(name: str, value: str) -> Category:
    """Return the category that a policy parameter defines. Its first label is empty if the parameter removes it."""
    labels = tuple(label.strip() for label in value.split(LABEL_SEPARATOR))
    return Category(tuple(name.removeprefix(CATEGORY_PREFIX).split("_")), labels)


def check_change(tree: CategoryTree, change: Category) -> None:
    """Raise InvalidInputError if a vote for a result of `parse_parameter` would not do what it says."""
    if not _is_valid_path(change.path):
        raise InvalidInputError(
            "'{name}' is not a category ID. Use up to {limit} levels of lowercase letters and digits.",
            name=change.id,
            limit=MAX_DEPTH,
        )
    if len(change.labels) > len(LANGUAGES) or (any(change.labels) and not change.labels[0]):
        raise InvalidInputError("Enter the category's name in English, and optionally in German and French.")
    required = change.path[:-1] if change.labels[0] else change.path
    if required and tree.get(required) is None:
        raise InvalidInputError("The co-op has no category '{name}'.", name="/".join(required))


def _is_valid_path(path: CategoryPath) -> bool:
    return len(path) <= MAX_DEPTH and all(map(_ID_PATTERN.fullmatch, path))


@lru_cache(maxsize=8)
def _apply_changes(changes: tuple[tuple[str, str], ...]) -> CategoryTree:
    categories = {category.path: category for category in get_default_tree()}
    for name, value in changes:  # sorted by name, so parents come first
        category = parse_parameter(name, value)
        if not category.labels[0]:
            categories.pop(category.path, None)
        elif _is_valid_path(category.path):
            categories[category.path] = category
    return CategoryTree(categories.values())
