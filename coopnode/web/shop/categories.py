"""Links to the co-op's categories, in the visitor's language."""

from __future__ import annotations

from msgspec import Struct

from coopnode.catalog.categories.tree import Category, CategoryTree, parse_category_id
from coopnode.catalog.models import SearchResults
from coopnode.common import i18n


class CategoryLink(Struct, frozen=True):
    """A category as pages show it."""

    id: str
    label: str
    count: int = 0
    """The number of offers in it, where that is shown."""

    @property
    def path(self) -> str:
        """The URL of the category's page."""
        return get_category_path(self.id)


def get_category_path(category_id: str) -> str:
    """Return the URL of a category's page."""
    return f"/category/{category_id}"


def to_link(category: Category, count: int = 0) -> CategoryLink:
    """Return the link to a category."""
    return CategoryLink(category.id, category.get_label(i18n.get_locale()), count)


def list_result_categories(tree: CategoryTree, results: SearchResults) -> list[CategoryLink]:
    """Return the categories by which search results can be narrowed, largest first."""
    counts = next((facet.counts for facet in results.facets if facet.name == "category"), ())
    return [
        to_link(category, entry.count)
        for entry in counts
        if (category := tree.get(parse_category_id(entry.value))) is not None
    ]
