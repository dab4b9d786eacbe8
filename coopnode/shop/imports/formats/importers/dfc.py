"""Importer for Data Food Consortium (DFC) JSON-LD, used by food hubs and Open Food Network.

One listing corresponds to three nodes linked by `@id`: a SuppliedProduct (description), a CatalogItem (stock) and an
Offer (price). Remote contexts and links are never fetched. Prices are those that buyers see in the shop.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from decimal import Decimal
from typing import Any

from coopnode.common import units
from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_number, parse_quantity
from coopnode.node.inventory import fields
from coopnode.node.inventory.html_to_text import html_to_text
from coopnode.node.inventory.price_schedules import PRICE_FIELDS
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports import models
from coopnode.shop.imports.formats.readers.json_reader import JsonSource
from coopnode.shop.imports.price_tiers import build_pricing, prices_include_tax

REQUIRED_FIELDS = ("@context", "@graph", "dfc-b:SuppliedProduct")
_NAMESPACES = (
    "dfc-b:",
    "http://static.datafoodconsortium.org/ontologies/DFC_BusinessOntology.owl#",
    "https://github.com/datafoodconsortium/ontology/releases/latest/download/DFC_BusinessOntology.owl#",
)
_CURRENCIES = {
    "euro": "EUR",
    "poundsterling": "GBP",
    "usdollar": "USD",
    "australiandollar": "AUD",
    "canadiandollar": "CAD",
    "norwegiankrone": "NOK",
    "newzealanddollar": "NZD",
}
_ONTOLOGY = "DFC_BusinessOntology.owl#"
GraphNode = dict[str, Any]


def matches_format(names: frozenset[str]) -> bool:
    """Return whether the top-level keys are those of JSON-LD."""
    return "@context" in names or "@graph" in names


def read_listings(source: JsonSource, context: models.ReadContext) -> Iterator[models.RowResult]:
    """Yield a listing for each `SuppliedProduct` in the file."""
    graph = _Graph(source.content)
    for number, product in enumerate(graph.nodes_of_type("SuppliedProduct"), 1):
        try:
            yield _parse_listing(number, product, graph, context.currency)
        except ParseError as error:
            yield models.BadRow(number, error.message)


class _Graph:
    """The JSON-LD nodes of a file, indexed by ID, with the namespace prefix removed from their keys."""

    def __init__(self, content: Any) -> None:
        self._nodes: dict[str, GraphNode] = {}
        self._namespaces = (*_NAMESPACES, *_custom_prefixes(content))
        self._collect_nodes(content, 0)
        self._by_type: defaultdict[str, list[GraphNode]] = defaultdict(list)
        for node in self._nodes.values():
            for name in {self._strip_prefix(entry) for entry in _as_list(node["@type"]) if isinstance(entry, str)}:
                self._by_type[name].append(node)
        self._reverse_index: dict[tuple[str, str], defaultdict[str, list[GraphNode]]] = {}
        """(type, key) -> target ID -> nodes. Linear search would take an hour for 10,000 products."""

    def nodes_of_type(self, name: str) -> list[GraphNode]:
        """Return the JSON-LD nodes of a type in file order."""
        return self._by_type.get(name, [])

    def resolve_links(self, node: GraphNode, key: str) -> list[GraphNode]:
        """Return the JSON-LD nodes that `node` embeds or references under `key`."""
        return [self._nodes.get(_get_id(entry)) or self._normalize_node(entry) for entry in _as_list(node.get(key))]

    def find_referrers(self, type_name: str, key: str, target: GraphNode) -> list[GraphNode]:
        """Return the JSON-LD nodes of a type that reference `target` under `key`."""
        index = self._reverse_index.get((type_name, key))
        if index is None:
            index = self._reverse_index[type_name, key] = defaultdict(list)
            for node in self.nodes_of_type(type_name):
                for target_id in set(map(_get_id, _as_list(node.get(key)))):
                    index[target_id].append(node)
        return index.get(_get_id(target), []) if _get_id(target) else []

    def _collect_nodes(self, content: Any, depth: int) -> None:
        if isinstance(content, list):
            for entry in content:
                self._collect_nodes(entry, depth + 1)
        elif isinstance(content, dict) and depth < 32:
            node = self._normalize_node(content)
            if "@type" in node:
                self._nodes[_get_id(node) or f"_:{len(self._nodes)}"] = node
            for key, value in node.items():
                if key != "@context" and isinstance(value, (dict, list)):
                    self._collect_nodes(value, depth + 1)

    def _normalize_node(self, value: Any) -> GraphNode:
        """Return a JSON-LD node without namespace prefixes, or an empty node if `value` is not an object."""
        return {self._strip_prefix(key): entry for key, entry in value.items()} if isinstance(value, dict) else {}

    def _strip_prefix(self, name: str) -> str:
        return next(
            (name.removeprefix(namespace) for namespace in self._namespaces if name.startswith(namespace)), name
        )


def _parse_listing(number: int, product: GraphNode, graph: _Graph, currency: str) -> models.ImportedListing:
    items = [*graph.resolve_links(product, "referencedBy"), *graph.find_referrers("CatalogItem", "references", product)]
    item = next(filter(None, items), {})
    offers = [
        *graph.resolve_links(item, "offeredThrough"),
        *graph.find_referrers("Offer", "offeredItem", item or product),
    ]
    offer = next(filter(None, offers), {})
    sku = _as_text(item.get("sku")) or _as_text(product.get("sku")) or _get_id(product).rstrip("/").rpartition("/")[2]
    if not sku:
        raise ParseError("has no SKU")
    listing: ListingRecord = {
        "title": fields.parse_title(_as_text(product.get("name"))),
        **_parse_unit(product, graph),
        **_parse_pricing(offer, graph, currency),
        **fields.drop_empty(
            {
                "text": html_to_text(_as_text(product.get("description"))),
                "image_urls": fields.filter_urls(
                    _as_text(entry) or _get_id(entry) for entry in _as_list(product.get("image"))
                ),
                "category": _parse_category(product),
            }
        ),
    }
    if url := fields.filter_urls([_as_text(product.get("URL")) or _get_id(product.get("URL"))]):
        listing["url"] = url[0]
    complete_fields = PRICE_FIELDS if "price_minor" in listing else frozenset[str]()
    stock = (_parse_stock(item, offer),) if item or offer else ()
    return models.ImportedListing(sku, listing, stock, number, complete_fields=complete_fields)


def _parse_stock(item: GraphNode, offer: GraphNode) -> models.ImportedStockLevel:
    """Return the lower of the item's and the offer's stock limit. A negative or missing limit means unlimited."""
    texts = (_as_text(node.get("stockLimitation")) for node in (item, offer))
    limits = [parse_quantity(text, decimal=".") for text in texts if text and not text.startswith("-")]
    return (
        models.ImportedStockLevel(quantity_milli=min(limits)) if limits else models.ImportedStockLevel(available=True)
    )


def _parse_unit(product: GraphNode, graph: _Graph) -> ListingRecord:
    """Parse the unit and pack size. Older files put them directly on the product."""
    quantity = next(iter(graph.resolve_links(product, "hasQuantity")), product)
    unit = _local_name(quantity.get("hasUnit"))
    size = _as_text(quantity.get("value") or quantity.get("quantity"))
    named_unit = units.find_unit({"PoundMass": "lb", "Gallon": "US gal", "Cup": "becher"}.get(unit, unit))
    if named_unit is None:
        return {}
    milli = parse_quantity(size, decimal=".") * named_unit.multiplier if size else 0
    return {"unit": named_unit.unit.code, "pack_milli": milli} if milli else {"unit": named_unit.unit.code}


def _parse_pricing(offer: GraphNode, graph: _Graph, currency: str) -> ListingRecord:
    """Parse the price. Older files give it as a plain number."""
    price = next(iter(graph.resolve_links(offer, "hasPrice")), {}) or {
        "value": offer.get("price", offer.get("hasPrice"))
    }
    amount = _as_text(price.get("value"))
    if not amount:
        return {}
    unit = _local_name(price.get("hasUnit"))
    code = _CURRENCIES.get(unit.casefold(), unit.upper() or currency)
    if len(code) != 3:
        raise ParseError("{column}: '{code}' is not a currency code such as EUR", column="hasUnit", code=unit[:40])
    prices = [(Decimal(1), parse_number(amount, decimal="."))]
    pricing = build_pricing(prices, code, tax_included=prices_include_tax(code))
    rate = _as_text(price.get("VATrate"))
    # Some programs write zero for an unknown rate, and the Shopify connector writes "1" for "taxable".
    is_rate = rate.strip("0.") and price.get("VATrate") != "1"
    return pricing | ({"tax_bp": fields.parse_tax_bp(rate)} if is_rate else {})


def _parse_category(product: GraphNode) -> list[str]:
    kind = _local_name(product.get("hasType"))
    return fields.parse_category_path(kind.replace("-", " ").replace("_", " "))


def _as_list(value: Any) -> list[Any]:
    if isinstance(value, list):
        return value
    if value is None:
        return []
    return [value]


def _get_id(value: Any) -> str:
    """Return the ID of a JSON-LD node or reference."""
    node_id = value.get("@id", "") if isinstance(value, dict) else value
    return node_id if isinstance(node_id, str) else ""


def _local_name(value: Any) -> str:
    """Return the last part of an IRI: "Kilogram" for "dfc-m:Kilogram"."""
    link = next((_get_id(entry) for entry in _as_list(value)), "")
    return link.rpartition("#")[2].rpartition("/")[2].rpartition(":")[2]


def _as_text(value: Any) -> str:
    """Return a JSON-LD value as text. If it is given in several languages, use the first."""
    entry = next(iter(_as_list(value)), None)
    if isinstance(entry, dict):
        entry = entry.get("@value")
    if isinstance(entry, float):
        entry = f"{Decimal(repr(entry)):f}"
    return "" if entry is None or isinstance(entry, (bool, dict, list)) else str(entry).strip()


def _custom_prefixes(content: Any) -> Iterator[str]:
    """Yield the namespace prefixes that the file defines for the DFC vocabulary, such as "food:" in "food:name"."""
    for document in _as_list(content):
        for context in _as_list(document.get("@context") if isinstance(document, dict) else None):
            for name, link in context.items() if isinstance(context, dict) else ():
                if isinstance(link, str) and link.endswith(_ONTOLOGY):
                    yield f"{name}:"


FORMAT = models.ImportFormat(
    "dfc", Message("Data Food Consortium catalog (JSON-LD)"), REQUIRED_FIELDS, JsonSource, matches_format, read_listings
)
