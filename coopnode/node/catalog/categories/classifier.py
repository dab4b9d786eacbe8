"""Map a listing onto the category tree, from the seller's own category and the title.

The result depends only on the seller's catalog, so it is the same on every node. Where the words fit several
categories, the listing goes into their common parent, or into none: the seller can then map it by hand.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from functools import cache, lru_cache
from types import MappingProxyType

from coopnode.common.text import count_common_prefix
from coopnode.node.catalog.categories.tree import CategoryPath, get_default_tree
from coopnode.node.catalog.search.tokenizer import fold_text

CategoryMappings = Mapping[tuple[str, ...], CategoryPath]
"""A seller's choices: the co-op's category for some of its own. Each also applies to the subcategories."""
NO_MAPPINGS: CategoryMappings = MappingProxyType({})

_Match = tuple[CategoryPath, bool]
"""A category that a keyword names, and whether it does so only within the parent category."""
_WORD = re.compile(r"[^\W\d_]+")
LIST_SEPARATOR = re.compile(r"[&,/+]| (?:and|und|et) ")
_TITLE_DETAILS = re.compile(  # A pattern that starts with a character set is searched three times as fast.
    r"[,(| ](?:(?<! )|[-–\d]|(?:for|with|without|type?|size|in|fur|mit|ohne|aus|pour|avec|sans|en|au|aux|a) )"
)
_ENDINGS = ("s", "es", "e", "n", "en", "x")
_MIN_COMPOUND_PART = 4
_FRESH_AISLES = frozenset({"produce", "dairy", "meat"})
_VAGUE_LABELS = frozenset(
    {"accessories", "accessoires", "zubehor", "oils", "ole", "huiles", "water", "wasser", "eaux", "the", "son"}
    | {"pots", "topfe", "bags", "sacs", "tops", "hosen", "rocke", "wasche", "locks", "protection"}
    | {"storage", "lager", "metals", "plastics", "sockets", "farben", "pates", "school", "spreads", "helmets"}
)
"""Parts of labels that, like keywords marked with "~", mean something else outside their parent category."""


def classify_listing(
    category: tuple[str, ...], title: str, language: str = "", mappings: CategoryMappings = NO_MAPPINGS
) -> CategoryPath:
    """Return a listing's path in the co-op's tree, such as ("food", "baking"), or () if that is unclear.

    *category* is the seller's own path. *title* is used only if that does not lead to a leaf of the tree.
    """
    path = classify_category(category, mappings) if mappings else _follow_names((), category)
    if path and path not in _get_branches():
        return path
    name = fold_text(title)
    if details := _TITLE_DETAILS.search(name):
        name = name[: details.start()]
    words = name.split() if name.replace(" ", "").isalpha() else _WORD.findall(name)
    is_french = language.startswith("fr")  # the noun comes first: "farine de blé"
    phrase = " ".join(words[:3] if is_french else words[-2:])
    if phrase in _get_keywords() and (match := _classify_phrase(path, phrase)):
        return match
    # Without a category to go by, only the head noun counts: a cheese grater is not cheese.
    if is_french:
        candidates = words[:1]
    elif path:
        candidates = words[::-1]
    else:
        candidates = words[-1:]
    for word in candidates:
        if _match_phrase(word) and (match := _classify_phrase(path, word)) is not None:
            return match
    return path


def classify_category(category: tuple[str, ...], mappings: CategoryMappings = NO_MAPPINGS) -> CategoryPath:
    """Return the path in the co-op's tree for one of a seller's categories, or () if that is unclear."""
    for depth in range(len(category) if mappings else 0, 0, -1):
        if category[:depth] in mappings:
            return _follow_names(mappings[category[:depth]], category[depth:])
    return _follow_names((), category)


@lru_cache(maxsize=4_096)  # Categories repeat within a catalog.
def _follow_names(start: CategoryPath, names: tuple[str, ...]) -> CategoryPath:
    return _get_common_path(list_category_paths(names, start))


@lru_cache(maxsize=4_096)
def list_category_paths(names: tuple[str, ...], start: CategoryPath = ()) -> tuple[CategoryPath, ...]:
    """Return all categories below *start* that a seller's category covers, ignoring names that do not fit."""
    paths: tuple[CategoryPath, ...] = (start,)
    for name in names:
        parts = (_WORD.findall(part) for part in LIST_SEPARATOR.split(fold_text(name)))
        matches = {path for words in parts for path in _match_name(paths, words)}
        # "Clothing & shoes" is all of clothing, which includes shoes.
        broadest = (path for path in matches if not any(path[:depth] in matches for depth in range(len(path))))
        paths = tuple(broadest) or paths
    return paths


@lru_cache(maxsize=4_096)
def get_shelved_foods(names: tuple[str, ...], mapped: CategoryPath = ()) -> Mapping[str, bool]:
    """Return, for each word that names a food, whether a seller's category is where that food belongs.

    Elsewhere, the word is a flavor or a shape: apple among drinks, eggs among sweets. *mapped* is the seller's choice.
    """
    paths = (mapped,) if mapped else list_category_paths(names)
    if not names or ("food",) in paths:
        return {}
    return _index_foods(frozenset(path[1] if path[0] == "food" else "" for path in paths if path))


@cache  # There are few combinations of aisles.
def _index_foods(aisles: frozenset[str]) -> Mapping[str, bool]:
    if len(aisles) > 3:  # too broad to tell
        return {}
    # Shops agree on where fresh food goes, but not on the rest, which is out of place only among these.
    is_distinct = bool(aisles) and aisles <= {*_FRESH_AISLES, "drinks", ""}
    foods = {}
    for word, matches in _get_keywords().items():
        if all(path[0] == "food" and path[1:] and not is_vague for path, is_vague in matches):
            homes = {path[1] for path, _ in matches}
            if homes & aisles or is_distinct or homes <= _FRESH_AISLES:
                foods[word] = bool(homes & aisles)
    return foods


@lru_cache(maxsize=4_096)
def _classify_phrase(parent: CategoryPath, phrase: str) -> CategoryPath | None:
    paths = _narrow((parent,), phrase)
    return _get_common_path(paths) if paths else None


def _match_name(parents: tuple[CategoryPath, ...], words: Sequence[str]) -> tuple[CategoryPath, ...]:
    """Return the categories below *parents* that a name such as "Bicycle tires" can mean."""
    if paths := _narrow(parents, " ".join(words)):
        return paths
    for word in words[:-1]:  # a leading word may set the scope for the last one
        if (scope := _narrow(parents, word)) and (paths := _narrow(scope, words[-1])):
            return paths
    phrases = (" ".join(words[-2:]), *reversed(words))
    return next(filter(None, (_narrow(parents, phrase) for phrase in phrases)), ())


def _narrow(parents: tuple[CategoryPath, ...], phrase: str) -> tuple[CategoryPath, ...]:
    """Return the categories in or below *parents* that a phrase names."""
    matches = _match_phrase(phrase)
    if not matches:
        return ()
    return _drop_parents(
        [
            path
            for path, is_vague in matches
            for parent in parents
            if path[: len(parent)] == parent and not (is_vague and len(parent) < len(path) - 1)
        ]
    )


@lru_cache(maxsize=16_384)
def _match_phrase(phrase: str) -> Sequence[_Match]:
    return _get_keywords().get(phrase) or (() if " " in phrase else _match_compound(phrase))


def _match_compound(word: str) -> Sequence[_Match]:
    """Match the longest known ending of a compound such as "Weizenmehl"."""
    keywords = _get_keywords()
    for start in range(_MIN_COMPOUND_PART, len(word) - _MIN_COMPOUND_PART + 1):
        if matches := keywords.get(word[start:]):
            return matches
    return ()


def _drop_parents(paths: Sequence[CategoryPath]) -> tuple[CategoryPath, ...]:
    if len(paths) < 2:
        return tuple(paths)
    parents = {path[:depth] for path in paths for depth in range(len(path))}
    return tuple(sorted(set(paths) - parents))


def _get_common_path(paths: Sequence[CategoryPath]) -> CategoryPath:
    return paths[0] if len(paths) == 1 else paths[0][: count_common_prefix(paths)]


@cache
def _get_branches() -> frozenset[CategoryPath]:
    return frozenset(category.path[:-1] for category in get_default_tree())


@cache
def _get_keywords() -> dict[str, list[_Match]]:
    """Return the categories that each normalized word or phrase names, in the singular and the plural."""
    exact: dict[str, list[_Match]] = defaultdict(list)
    inflected: dict[str, list[_Match]] = defaultdict(list)
    for category in get_default_tree():
        labels = [part.strip() for label in category.labels for part in LIST_SEPARATOR.split(fold_text(label))]
        for keyword in (*labels, *category.keywords):
            phrase = " ".join(_WORD.findall(keyword))
            match = (category.path, keyword.startswith("~") or phrase in _VAGUE_LABELS)
            exact[phrase].append(match)
            for form in _inflect(phrase, is_plural=keyword in labels):
                inflected[form].append(match)
    return {phrase: list(dict.fromkeys(inflected[phrase] + exact[phrase])) for phrase in [*inflected, *exact]}


def _inflect(phrase: str, *, is_plural: bool) -> Iterable[str]:
    """Return the possible plurals of a keyword, or the possible singulars of a label."""
    if not is_plural:
        endings = _ENDINGS if len(phrase) > _MIN_COMPOUND_PART else ("s",)
        return [phrase[:-1] + "ies"] if phrase.endswith("y") else [phrase + ending for ending in endings]
    if phrase.endswith("ies"):
        return [phrase[:-3] + "y", phrase[:-1]]
    return [phrase + "s", phrase + "e", *([phrase[:-1]] if phrase.endswith(("s", "en", "e")) else [])]
