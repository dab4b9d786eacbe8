"""UCP's catalog search and lookup. Each listing that has a price is a variant."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from fractions import Fraction

from coopnode.common.errors import NotFoundError
from coopnode.common.money import format_minor
from coopnode.common.schemas import MAX_LIMIT, Json
from coopnode.modules.assistants.permalinks import format_variant_id, parse_variant_id
from coopnode.modules.assistants.schemas import CatalogLookup, CatalogRequest, CatalogSearch, ProductLookup
from coopnode.node.catalog import product_details, variants
from coopnode.node.catalog.absences import SellerAbsence
from coopnode.node.catalog.categories.tree import parse_category_id
from coopnode.node.catalog.listing_links import get_image_path, get_listing_path
from coopnode.node.catalog.listing_views import ListingView, require_price, to_priced_record
from coopnode.node.catalog.models import OfferHit, SearchQuery
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.catalog.unit_prices import get_compared_offer_price, get_measure_unit, get_quantity_step
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.totals import compute_line_amount, is_tax_included
from coopnode.shop.orders.quotes import build_lines

MAX_SUMMARY_CHARS = 200
_TERMS = frozenset(("tax_bp", "min_quantity", "price_tiers", "weight_tolerance_bp", "unit", "pack_milli", "brand"))
_DETAILS = _TERMS | {"gtin", "attributes", "ingredients", "allergens", "allergen_traces", "safety_information"}
"""Fields of the public API's listings that go into a variant's `metadata`."""


@dataclass(frozen=True, slots=True)
class UcpCatalog:
    """Answers the catalog tools from one snapshot, as a guest sees it."""

    tx: Transaction
    reader: CatalogReader
    search: SearchService
    site_url: str
    shows_images: bool

    def search_products(self, request: CatalogSearch) -> Json:
        """Return one page of products in the order of the public API."""
        price = request.filters.price
        categories = request.filters.categories
        query = SearchQuery(
            text=request.query,
            category=parse_category_id(categories[0] if len(categories) == 1 else ""),
            currency="" if price.min is None and price.max is None else request.context.currency,
            price_from=price.min,
            price_to=price.max,
            group_variants=True,
            limit=min(request.pagination.limit, MAX_LIMIT),
            cursor=request.pagination.cursor,
            facets=False,
        )
        results = self.search.search(self.tx, query)
        products = []
        for hit in results.products:
            listing = next(self._load([hit.offer], request), None)
            if not listing and hit.offer_count > 1:
                listing = self._resolve(str(hit.product_id), request)
            if listing:
                product = self._format_product(hit.product_id, [listing])
                product["metadata"] = {"offer_count": hit.offer_count, "variant_count": hit.variant_count}
                products.append(product)
        partial = {"type": "info", "code": "partial_match", "content": "No product matches all keywords."}
        return {
            "products": products,
            "pagination": {"has_next_page": True, "cursor": results.cursor}
            if results.cursor
            else {"has_next_page": False},
            "messages": [partial] if results.is_partial_match else [],
        }

    def look_up(self, request: CatalogLookup) -> Json:
        """Return one variant for each ID, grouped by product."""
        groups: dict[int, dict[str, ListingView]] = {}
        inputs: dict[str, list[Json]] = {}
        messages = []
        for text in dict.fromkeys(request.ids):
            if not (listing := self._resolve(text, request)):
                messages.append({"type": "info", "code": "not_found", "content": text})
                continue
            variant_id = _get_variant_id(listing)
            groups.setdefault(product_details.get_product_id(listing), {})[variant_id] = listing
            inputs.setdefault(variant_id, []).append(
                {"id": text, "match": "exact" if text == variant_id else "featured"}
            )
        products = [self._format_product(product_id, [*group.values()]) for product_id, group in groups.items()]
        for variant in (variant for product in products for variant in product["variants"]):
            variant["inputs"] = inputs[variant["id"]]
        return {"products": products, "messages": messages}

    def get_product(self, request: ProductLookup) -> Json:
        """Return a product with all offers, the requested one first. Raises NotFoundError."""
        if not (featured := self._resolve(request.id, request)):
            raise NotFoundError("This product is not currently available from any seller.")
        family = product_details.load_variants(self.search, self.tx, self.reader, featured)
        by_sku = {listing["sku"]: listing for listing in (featured, *family) if _passes(self.reader, listing, request)}
        family = list(by_sku.values())
        ranks = {name: rank for rank, name in enumerate(request.preferences)}
        # Each step moves to the closest variant with that value, so the most important option comes last.
        for wanted in sorted(request.selected, key=lambda option: -ranks.get(option.name, len(ranks))):
            options = variants.build_options(featured, family)
            skus = {(option.name, value.value): value.sku for option in options for value in option.values}
            featured = by_sku[skus.get((wanted.name, wanted.label), featured["sku"])]
        product_id = product_details.get_product_id(featured)
        comparison = self.search.compare_offers(
            self.tx, product_id, SearchQuery(), seller=bytes.fromhex(featured["member"])
        )
        offers = self._load(comparison.offers[:MAX_LIMIT] if comparison else (), request)
        product = self._format_product(product_id, [featured, *(offer for offer in offers if offer != featured)], True)
        categories = self.reader.list_listing_categories(featured)
        product["categories"] = [{"value": category.id, "taxonomy": "merchant"} for category in categories]
        return {"product": product | _format_options(featured, family)}

    def _resolve(self, text: str, request: CatalogRequest) -> ListingView | None:
        """Return a variant's listing, or the first of a product's, starting with the one that describes it."""
        if lot := parse_variant_id(text):
            listing = self.reader.get_listing(*lot.key)
            return listing if listing and _passes(self.reader, listing, request) else None
        is_product_id = text.isascii() and text.isdigit() and int(text) < 2**64
        comparison = self.search.compare_offers(self.tx, int(text), SearchQuery()) if is_product_id else None
        offers = (comparison.reference, *comparison.offers[:MAX_LIMIT]) if comparison else ()
        return next(self._load(offers, request), None)

    def _load(self, offers: Iterable[OfferHit], request: CatalogRequest) -> Iterator[ListingView]:
        listings = (self.reader.get_listing(offer.member_id, offer.sku) for offer in offers)
        return (listing for listing in listings if listing and _passes(self.reader, listing, request))

    def _format_product(self, product_id: int, listings: Sequence[ListingView], is_detailed: bool = False) -> Json:
        featured = listings[0]
        rows = [self._format_variant(listing, is_detailed) for listing in listings]
        lowest = highest = rows[0]["price"]
        for row in rows[1:]:
            if (price := row["price"])["currency"] == lowest["currency"]:
                lowest = price if price["amount"] < lowest["amount"] else lowest
                highest = price if price["amount"] > highest["amount"] else highest
        product = {
            "id": str(product_id),
            "title": featured["title"],
            "description": {"plain": featured.get("text", "")[: None if is_detailed else MAX_SUMMARY_CHARS]},
            "price_range": {"min": lowest, "max": highest},
            "variants": rows,
        }
        if self.shows_images and (path := get_image_path(featured, "medium")):
            product["media"] = [{"type": "image", "url": self.site_url + path}]
        return product

    def _format_variant(self, listing: ListingView, is_detailed: bool) -> Json:
        currency = require_price(listing)["currency"]
        lot_size = listing.get("base_quantity", 1)
        unit = get_measure_unit(listing)
        deposit_minor = listing.get("deposit_minor", 0) * lot_size
        is_gross = is_tax_included(listing) or "tax_category" in listing
        lot = f"{lot_size} {unit}".rstrip()
        # UCP has no fields for these terms, and platforms may ignore `metadata`.
        terms = f"Price for {lot}, {'including any' if is_gross else 'plus'} tax"
        if deposit_minor:
            terms += f", plus {format_minor(deposit_minor, currency)} deposit"
        if "min_quantity" in listing:
            terms += f", minimum order {listing['min_quantity']}"
        if "quantity_step" in listing:
            terms += f", sold in multiples of {listing['quantity_step']}"
        if "weight_tolerance_bp" in listing:
            terms += ", billed by final weight"
        absence = listing.get("absence", "")
        takes_orders = absence in ("", SellerAbsence.AWAY)
        if absence:
            terms += ", but the seller is away" + (" and will answer late" if takes_orders else " and takes no orders")
        metadata: Json = {"quantity": lot_size, "tax_included": is_gross, "deposit": deposit_minor}
        for name in (_DETAILS if is_detailed else _TERMS).intersection(listing):
            metadata[name] = listing.get(name)
        variant = {
            "id": _get_variant_id(listing),
            "sku": listing["sku"],
            "title": listing["title"],
            "description": {"plain": terms},
            "url": self.site_url + get_listing_path(listing),
            "price": {"amount": _compute_lot_price(listing), "currency": currency},
            "availability": {"available": takes_orders and not variants.is_sold_out(listing)},
            "seller": {"name": listing["member_name"]},
            "metadata": metadata,
        }
        if unit or lot_size != 1 or "quantity_step" in listing:
            variant["quantity_unit"] = {
                "unit": ("" if lot_size == 1 else f"{lot_size}x") + (unit or "C62"),
                "display_text": lot if unit else f"pack of {lot}",
                "increment": (Fraction(get_quantity_step(listing)) / lot_size).numerator,
            }
        return variant


def _get_variant_id(listing: ListingView) -> str:
    return format_variant_id(listing["member"], listing["sku"], listing.get("base_quantity", 1))


def _compute_lot_price(listing: ListingView) -> int:
    """Return the cart's line amount for one lot, which may be large enough for a price tier."""
    if "price_tiers" not in listing:
        return require_price(listing)["minor"]
    lot_size = listing.get("base_quantity", 1)
    return compute_line_amount(build_lines(listing["sku"], to_priced_record(listing), lot_size)[0], lot_size)


def _passes(reader: CatalogReader, listing: ListingView, request: CatalogRequest) -> bool:
    """Return whether a listing has a price and passes the filters."""
    price = listing["price"]
    limits = request.filters.price
    categories = request.filters.categories
    if price is None:
        return False
    if categories and all(category.id not in categories for category in reader.list_listing_categories(listing)):
        return False
    if limits.min is None and limits.max is None:
        return True
    # The search index compares prices with tax. Any other amount here would drop the products that it finds.
    lot_price = price.copy()
    lot_price["minor"] = _compute_lot_price(listing)
    amount = get_compared_offer_price({**listing, "price": lot_price})
    is_in_range = (limits.min or 0) <= amount and (limits.max is None or amount <= limits.max)
    return is_in_range and request.context.currency in ("", price["currency"])


def _format_options(featured: ListingView, family: Sequence[ListingView]) -> Json:
    options = []
    selected = []
    for option in variants.build_options(featured, family):
        values = [
            {"label": value.value, "exists": value.state != "missing", "available": value.state == "available"}
            for value in option.values
        ]
        options.append({"name": option.name, "values": values})
        selected += [{"name": option.name, "label": value.value} for value in option.values if value.is_selected]
    return {"options": options, "selected": selected}
