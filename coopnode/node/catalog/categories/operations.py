"""Operations on the mapping of this member's own categories onto the co-op's tree."""

from __future__ import annotations

from difflib import get_close_matches
from hashlib import sha256

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.schemas import Json
from coopnode.node.catalog.categories import classifier
from coopnode.node.catalog.categories import rpc_schemas as schemas
from coopnode.node.catalog.categories.classifier import CategoryMappings
from coopnode.node.catalog.categories.mappings import MAX_MAPPINGS, decode_mappings
from coopnode.node.catalog.categories.tree import CategoryPath, CategoryTree, parse_category_id
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.queries import get_category_tree
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.inventory import CATEGORY_SEPARATOR
from coopnode.protocol.catalog.records import CATEGORY

MAX_OWN_CATEGORIES = 20_000


def list_categories(tx: Transaction, context: NodeContext, request: schemas.ListCategories) -> schemas.CategoryOverview:
    """Return the co-op's tree and this member's own categories, including unpublished changes."""
    tree = get_category_tree(context)
    mappings = _load_own_mappings(tx, context)

    def describe(path: CategoryPath) -> schemas.CoopCategory | None:
        ancestors = tree.list_ancestors(path)
        labels = [category.get_label(request.language) for category in ancestors]
        return schemas.CoopCategory(ancestors[-1].id, labels) if ancestors else None

    own = [
        schemas.OwnCategory(
            CATEGORY_SEPARATOR.join(path),
            "/".join(mappings.get(path, ())),
            describe(classifier.classify_category(path, mappings)),
        )
        for path in sorted(_list_own_paths(tx) | mappings.keys())
    ]
    categories = list(filter(None, (describe(category.path) for category in tree)))
    return schemas.CategoryOverview(get_publication_status(tx, context), categories, own)


def map_categories(tx: Transaction, context: NodeContext, request: schemas.MapCategories) -> PublishResult:
    """Publish the choices that differ from the current ones. Nothing is saved if one of them is invalid."""
    tree = get_category_tree(context)
    mappings = dict(_load_own_mappings(tx, context))
    known = {CATEGORY_SEPARATOR.join(path): path for path in _list_own_paths(tx) | mappings.keys()}
    rows: list[tuple[str, bytes, Json | None]] = []
    for name, category_id in request.choices.items():
        path = known.get(name) or known.get(CATEGORY_SEPARATOR.join(map(str.strip, name.split(">"))))
        if path is None:
            raise NotFoundError("None of your products is in the category '{name}'.", name=truncate_input(name))
        target = parse_category_id(category_id)
        if target != mappings.get(path, ()):
            _check_target(tree, target)
            mappings[path] = target
            key = sha256("\0".join(path).encode()).hexdigest()[:32].encode()
            rows.append((CATEGORY, key, {"category": list(path), "maps_to": list(target)} if target else None))
    if sum(map(bool, mappings.values())) > MAX_MAPPINGS:
        raise InvalidInputError(
            "You can map at most {limit} categories. Map their parent categories instead.", limit=MAX_MAPPINGS
        )
    own_records.publish_records(tx, context, rows)
    return PublishResult(get_publication_status(tx, context))


def _check_target(tree: CategoryTree, path: CategoryPath) -> None:
    if path and tree.get(path) is None:
        category_id = truncate_input("/".join(path))
        closest = get_close_matches(category_id, [category.id for category in tree], n=1, cutoff=0)
        raise NotFoundError(
            "The co-op has no category '{name}': did you mean {suggestion}?",
            name=category_id,
            suggestion="".join(closest),
        )


def _load_own_mappings(tx: Transaction, context: NodeContext) -> CategoryMappings:
    return decode_mappings(own_records.get_own_records(tx, context, CATEGORY).items())


def _list_own_paths(tx: Transaction) -> set[tuple[str, ...]]:
    """Return the categories of this member's products, and their parents."""
    paths = (name.split(CATEGORY_SEPARATOR) for name in tx.inventory.list_categories(MAX_OWN_CATEGORIES))
    return {tuple(path[:depth]) for path in paths for depth in range(1, len(path) + 1)}


OPERATIONS = (query(schemas.ListCategories, list_categories), mutation(schemas.MapCategories, map_categories))
