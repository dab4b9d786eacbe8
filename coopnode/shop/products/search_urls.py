"""Search URL parameters, and the links that add or remove filters or lead to a category.

The URL holds all search state. Each filter is a link to the same search with one parameter changed, so it works without
JavaScript and can be bookmarked.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from functools import cache, lru_cache
from urllib.parse import quote_plus, urlencode

from msgspec import Struct

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import _, get_country
from coopnode.common.money import format_money
from coopnode.node.catalog import geocoding, models
from coopnode.node.catalog.badges import format_criterion
from coopnode.node.catalog.categories.tree import Category, CategoryTree, parse_category_id
from coopnode.node.catalog.search.documents import attribute_term
from coopnode.node.catalog.search.result_counts import group_attributes
from coopnode.node.catalog.search.tokenizer import normalize_code
from coopnode.node.catalog.variants import get_value_sort_key
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.shop.site import filters

SEARCH_PARAMS = (
    "q",
    "category",
    "brand",
    "seller",
    "price",
    "attributes",
    "stock",
    "criterion",
    "near",
    "within",
    "sort",
)
"""Supported parameters, in the order they appear in URLs."""
ANY = ""
WITHIN_KM = (2, 5, 10, 25, 50, 100)
"""Search radius options."""
US_WITHIN_KM = (2, 8, 16, 40, 80, 161)
"""About 1, 5, 10, 25, 50 and 100 miles."""

_MAX_ATTRIBUTES = 20
_quote = lru_cache(maxsize=2_048)(quote_plus)
_DEPENDENT_PARAMS = {"near": ("near", "within")}
"""Parameters that are removed together."""


class FilterLink(Struct, frozen=True):
    """A filter or sort link with its label and number of results."""

    text: str
    path: str
    count: int | None = None
    is_selected: bool = False


class FilterGroup(Struct, frozen=True):
    """The links that filter search results by one facet, such as category or brand."""

    name: str
    title: str
    choices: tuple[FilterLink, ...]


def list_radii_km() -> tuple[int, ...]:
    """Return the search radii to offer on this site."""
    return US_WITHIN_KM if get_country() == "US" else WITHIN_KM


class SearchParams:
    """The search described by a URL's query string."""

    def __init__(self, query: Mapping[str, str], tree: CategoryTree) -> None:
        """Parse a query string. Raises InvalidInputError if it is invalid."""
        self._params = {name: value for name in SEARCH_PARAMS if (value := query.get(name, ANY).strip())}
        self._quote = cache(quote_plus)  # Not the shared cache, which must not keep a buyer's location.
        self.cursor = query.get("cursor", "")
        self._tree = tree
        self._category = parse_category_id(self._params.get("category", ANY))
        self._attributes = models.parse_attributes(self._params.get("attributes", ANY))
        self.explain = query.get("explain") == "1"
        is_known_radius = self._params.get("within", str(WITHIN_KM[0])) in map(str, WITHIN_KM + US_WITHIN_KM)
        if not is_known_radius or len(self._attributes) > _MAX_ATTRIBUTES:
            raise _invalid_url_error()

    @property
    def text(self) -> str:
        """The search text."""
        return self._params.get("q", "")

    @property
    def breadcrumbs(self) -> list[CategoryLink]:
        """The selected category and those above it, from the top down."""
        return list(map(to_link, self._tree.list_ancestors(self._category)))

    @property
    def is_category_page(self) -> bool:
        """Whether this browses a category, rather than searching in it."""
        return not self.text and self._tree.get(self._category) is not None

    @property
    def near(self) -> str:
        """The origin for distances: a hex member ID or a location as entered."""
        return self._params.get("near", ANY)

    @property
    def within_m(self) -> int | None:
        """The search radius, if any."""
        return int(self._params["within"]) * 1_000 if "within" in self._params else None

    def to_query(self, limit: int, near: models.SearchLocation | None = None) -> models.SearchQuery:
        """Convert the URL parameters to a search query. `near` is the location to measure distances from, if known."""
        get_param = self._params.get
        low, high = _parse_price_range(get_param("price", ANY))
        seller = get_param("seller", ANY)
        try:
            sort = models.SearchSort(get_param("sort", models.SearchSort.RELEVANCE))
            member_id = bytes.fromhex(seller) if seller else None
        except ValueError:
            raise _invalid_url_error() from None
        return models.SearchQuery(
            text=self.text,
            category=self._category,
            brand=get_param("brand", ANY),
            attributes=self._attributes,
            seller=member_id,
            price_from=low,
            price_to=high,
            in_stock="stock" in self._params,
            criteria=tuple(filter(None, (get_param("criterion", ANY),))),
            near=near,
            sort=models.SearchSort.RELEVANCE if sort is models.SearchSort.DISTANCE and near is None else sort,
            group_variants=True,
            limit=limit,
            cursor=self.cursor,
            explain=self.explain,
        )

    def path(self, **changed: str) -> str:
        """Return the URL of the first page of this search with some parameters changed."""
        params = {name: value for name, value in (self._params | changed).items() if value}
        return "/?" + "&".join([f"{name}={self._quote(value)}" for name, value in {"q": "", **params}.items()])

    def next_page_path(self, cursor: str) -> str:
        """Return the URL of the next page of search results."""
        return f"{self.path()}&{urlencode({'cursor': cursor})}"

    def get_hidden_fields(self, *excluded: str) -> list[tuple[str, str]]:
        """Return the current parameters, except `excluded`, for use as hidden form fields."""
        return [
            ("q", self.text),
            *((name, value) for name, value in self._params.items() if name not in ("q", *excluded)),
        ]

    # Links

    def get_active_filters(self, get_name: Callable[[str], str], currency: str) -> list[FilterLink]:
        """Return the active filters, each linking to the search without it."""
        return [
            FilterLink(
                self._format_label(name, value, get_name, currency),
                self.path(**dict.fromkeys(_DEPENDENT_PARAMS.get(name, (name,)), ANY)),
            )
            for name, value in self._params.items()
            if name not in ("q", "sort", "attributes") and not (name == "category" and self.is_category_page)
        ] + [
            FilterLink(f"{name}: {value}", self.path(attributes=self._join_other_attributes(name)))
            for name, value in self._attributes
        ]

    def get_filter_groups(self, results: models.SearchResults, get_name: Callable[[str], str]) -> list[FilterGroup]:
        """Return the filter links for each search facet, omitting facets with nothing to choose from."""
        groups: list[FilterGroup] = []
        order = ("category", "stock", "attributes", "price", "brand", "seller", "criterion")
        for facet in sorted(results.facets, key=lambda facet: order.index(facet.name)):
            if facet.name == "attributes":
                groups += self._build_attribute_groups(facet)
            elif group := self._build_filter_group(facet, get_name, results.currency):
                groups.append(group)
        return groups

    def get_sort_links(self, currency: str) -> list[FilterLink]:
        """Return the links that sort search results. Price sorting needs a `currency`, distance a location."""
        current = self._params.get("sort", models.SearchSort.RELEVANCE)
        labels = {
            models.SearchSort.RELEVANCE: _("Best match") if self.text else _("Featured"),
            models.SearchSort.PRICE: _("Price"),
            models.SearchSort.UNIT_PRICE: _("Unit price"),
            models.SearchSort.DISTANCE: _("Distance"),
            models.SearchSort.FRESHNESS: _("Recently updated"),
        }
        return [
            FilterLink(
                text,
                self.path(sort=ANY if sort is models.SearchSort.RELEVANCE else sort.value),
                is_selected=current == sort,
            )
            for sort, text in labels.items()
            if (currency or sort not in (models.SearchSort.PRICE, models.SearchSort.UNIT_PRICE))
            and (self.near or sort is not models.SearchSort.DISTANCE)
        ]

    def _join_other_attributes(self, name: str) -> str:
        return "|".join(":".join(pair) for pair in self._attributes if normalize_code(pair[0]) != normalize_code(name))

    def _build_attribute_groups(self, facet: models.SearchFacet) -> Iterator[FilterGroup]:
        selected = {attribute_term(*pair) for pair in self._attributes}
        base = self.path(attributes=ANY)
        for key, buckets in group_attributes(facet.counts).items():
            others = self._join_other_attributes(key)
            links = []
            for bucket in buckets:
                value = bucket.value.partition(":")[2]
                is_selected = bool(selected) and attribute_term(key, value) in selected
                chosen = others if is_selected else f"{others}|{bucket.value}".lstrip("|")
                path = f"{base}&attributes={_quote(chosen)}" if chosen else base
                links.append(FilterLink(value, path, bucket.count if facet.is_exact else None, is_selected))
            links.sort(key=lambda link: get_value_sort_key(link.text))
            yield FilterGroup(f"attribute-{key}", buckets[0].value.partition(":")[0], tuple(links))

    def _build_filter_group(
        self, facet: models.SearchFacet, get_name: Callable[[str], str], currency: str
    ) -> FilterGroup | None:
        selected = self._params.get(facet.name, ANY)
        other_filters = self.path(**{facet.name: ANY})
        choices = tuple(
            FilterLink(
                self._format_label(facet.name, bucket.value, get_name, currency, short=True),
                other_filters if bucket.value == selected else f"{other_filters}&{facet.name}={_quote(bucket.value)}",
                bucket.count if facet.is_exact else None,
                bucket.value == selected,
            )
            for bucket in facet.counts
        )
        if not choices or (len(choices) == 1 and facet.name not in ("stock", "category", "criterion") and not selected):
            return None
        titles = {
            "category": _("Category"),
            "brand": _("Brand"),
            "seller": _("Seller"),
            "price": _("Price"),
            "stock": _("Availability"),
            "criterion": _("Verified by members"),
        }
        return FilterGroup(facet.name, titles[facet.name], choices)

    def _format_label(
        self, name: str, value: str, get_name: Callable[[str], str], currency: str, *, short: bool = False
    ) -> str:
        if name == "near":
            if geocoding.parse_coordinates(value):
                return _("near you")
            return _("near {name}", name=get_name(value) if is_member_id(value) else value)
        if name == "within":
            return _("within {distance}", distance=filters.format_distance(int(value) * 1_000))
        if name == "seller":
            return get_name(value)
        if name == "stock":
            return _("In stock")
        if name == "price":
            return _format_price_range(*_parse_price_range(value), currency)
        if name == "category":
            labels = [to_link(category).label for category in self._tree.list_ancestors(parse_category_id(value))]
            return " › ".join(labels[-1:] if short else labels) or value
        return format_criterion(value) if name == "criterion" else value


def is_member_id(text: str) -> bool:
    """Return whether the text is a hex member ID."""
    return len(text) == 2 * MEMBER_ID_BYTES and not text.strip("0123456789abcdef")


def _invalid_url_error() -> InvalidInputError:
    return InvalidInputError("This search link is invalid. Start a new search.")


def _parse_price_range(text: str) -> tuple[int | None, int | None]:
    """Parse "1000-1999" or "5000-" in minor units. Raises InvalidInputError."""
    low, _dash, high = text.partition("-")
    if text and not re.fullmatch("[0-9]{1,15}-[0-9]{0,15}|-[0-9]{1,15}", text):
        raise _invalid_url_error()
    return int(low) if low else None, int(high) if high else None


def _format_price_range(low: int | None, high: int | None, currency: str) -> str:
    if high is None:
        return _("{price} and up", price=format_money(low or 0, currency))
    if not low:
        return _("up to {price}", price=format_money(high + 1, currency))
    return _("{low} to {high}", low=format_money(low, currency), high=format_money(high + 1, currency))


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


def list_result_categories(tree: CategoryTree, results: models.SearchResults) -> list[CategoryLink]:
    """Return the categories by which search results can be narrowed, largest first."""
    counts = next((facet.counts for facet in results.facets if facet.name == "category"), ())
    return [
        to_link(category, entry.count)
        for entry in counts
        if (category := tree.get(parse_category_id(entry.value))) is not None
    ]
