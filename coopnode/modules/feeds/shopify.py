"""Connector for the Shopify GraphQL Admin API.

Variants are mapped to the columns of Shopify's CSV export and parsed by that importer, so switching from files to the
API only adds the stock of all locations. Requests are paced according to Shopify's cost-based rate limit.

Reference: GraphQL Admin API 2026-10 (products, productVariants, inventoryAdjustQuantities). Scopes: read_products,
read_inventory, read_locations, and write_inventory for sales write-back.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import replace
from typing import Any
from urllib.parse import urlencode

from coopnode.common.i18n import Message
from coopnode.common.schemas import Json
from coopnode.modules.feeds import checkpoints
from coopnode.modules.feeds.checkpoints import SyncCursor
from coopnode.modules.feeds.connector_protocol import (
    ConnectorSteps,
    FeedDelay,
    FeedRequest,
    FeedResponse,
    FeedSourceError,
    FullSyncRequiredError,
    ProductBatch,
    Steps,
)
from coopnode.modules.feeds.models import FeedConfig
from coopnode.node.inventory.html_to_text import truncate_utf8
from coopnode.protocol.limits import MAX_LOCATION_BYTES
from coopnode.shop.imports.formats.importers.shopify import PRODUCTS, prepare_variants
from coopnode.shop.imports.models import ImportedListing, ImportedStockLevel, RowResult
from coopnode.shop.imports.table_formats import ApiRowParser
from coopnode.shop.imports.table_sources import TableRow

API_VERSION = "2026-10"
PAGE_SIZE = 40
"""Variants per query. Halved if the shop rejects the query as too expensive."""
CHANGED_PAGE_SIZE = 100
"""The number of changed products whose variants are requested together."""
MAX_ATTEMPTS = 10
_SHOP_QUERY = """query {
  shop { currencyCode taxesIncluded } location { id } productsCount(limit: null) { count }
  products(first: 1, sortKey: UPDATED_AT, reverse: true) { nodes { updatedAt } }
}"""
_CHANGED_QUERY = """query ($first: Int!, $after: String, $query: String!) {
  products(first: $first, after: $after, sortKey: ID, query: $query) {
    pageInfo { hasNextPage endCursor } nodes { id createdAt }
  }
}"""
_VARIANTS_QUERY = """query ($first: Int!, $after: String, $query: String) {
  productVariants(first: $first, after: $after, sortKey: ID, query: $query) {
    pageInfo { hasNextPage endCursor }
    nodes {
      id sku price barcode taxable inventoryPolicy selectedOptions { name value }
      inventoryItem {
        id tracked measurement { weight { unit value } }
        inventoryLevels(first: 10) {
          pageInfo { hasNextPage } nodes { location { id name } quantities(names: ["available"]) { quantity } }
        }
      }
      product {
        id handle title descriptionHtml vendor productType status tags publishedAt
        category { fullName } variantsCount { count } featuredMedia { preview { image { url } } }
      }
    }
  }
}"""
_ADJUST_MUTATION = """mutation ($input: InventoryAdjustQuantitiesInput!, $key: String!) {
  inventoryAdjustQuantities(input: $input) @idempotent(key: $key) { userErrors { message } }
}"""
_LEVELS_QUERY = """query ($id: ID!) {
  inventoryItem(id: $id) {
    tracked inventoryLevels(first: 250) { nodes { location { id name } quantities(names: ["available"]) { quantity } } }
  }
}"""
_GRAMS_PER_UNIT = {"GRAMS": 1.0, "KILOGRAMS": 1_000.0, "OUNCES": 28.349523125, "POUNDS": 453.59237}
_COLUMNS = (
    *("url handle", "title", "description", "vendor", "type", "product category", "tags", "status", "sku", "price"),
    *("published on online store", "barcode", "weight value (grams)", "inventory tracker"),
    *("continue selling when out of stock", "product image url"),
    *(f"option{number} {part}" for number in (1, 2, 3) for part in ("name", "value")),
)


class ShopifyConnector:
    """Connector for one shop. The secret is an access token or a custom app's "client id:client secret"."""

    def __init__(self, feed: FeedConfig, secret: str) -> None:
        self._base_url = feed.source
        self._secret = secret
        self._currency = feed.currency
        self._parsers: dict[str, ApiRowParser] = {}
        self._prices_exclude_tax = False
        self._token = self._main_location_id = ""

    def fetch_listings(self, default_currency: str, cursor: str = "") -> ConnectorSteps:
        """Read all variants, or those of the products changed since `cursor`.

        Prices are in the shop's currency. In Shopify, a stock change also updates the product.
        """
        shop, response = yield from self._connect()
        currency = self._currency or shop["shop"]["currencyCode"] or default_currency
        newest_s = max(
            (checkpoints.parse_timestamp_s(product["updatedAt"]) for product in shop["products"]["nodes"]), default=0
        )
        current = checkpoints.build_cursor(newest_s, shop["productsCount"]["count"], response)
        previous = checkpoints.parse_cursor(cursor)
        self._prices_exclude_tax = not shop["shop"]["taxesIncluded"]
        if previous is None:
            yield from self._fetch_variants(None, currency)
        elif not previous.is_unchanged(current):
            changed = yield from self._fetch_changed_ids(previous, current)
            for start in range(0, len(changed), CHANGED_PAGE_SIZE):
                product_ids = ",".join(changed[start : start + CHANGED_PAGE_SIZE])
                yield from self._fetch_variants(f"product_ids:{product_ids}", currency)
        return current.to_text()

    def adjust_stock(self, remote_id: str, location: str, change: int, idempotency_key: str) -> ConnectorSteps:
        """Adjust a variant's stock and return the new quantity at all locations, or "" if it is not tracked.

        Shopify applies each `idempotency_key` only once.
        """
        item_id = f"gid:{remote_id.partition('gid:')[2]}"
        yield from self._connect()
        levels = yield from self._fetch_inventory_levels(item_id)
        if levels is None:
            return ""
        delta = {
            "delta": change,
            "inventoryItemId": item_id,
            "locationId": self._choose_location(levels, location),
            # Apply the delta regardless of concurrent sales.
            "changeFromQuantity": None,
        }
        variables = {"input": {"reason": "other", "name": "available", "changes": [delta]}, "key": idempotency_key}
        response = yield from self._query(_ADJUST_MUTATION, variables)
        errors = response["inventoryAdjustQuantities"]["userErrors"]
        if errors:
            raise FeedSourceError(
                "The shop rejected the stock change. Check that the credentials have the write_inventory scope."
            )
        levels = yield from self._fetch_inventory_levels(item_id)
        return "" if levels is None else str(_sum_available(levels))

    def _connect(self) -> Steps[tuple[Json, FeedResponse]]:
        """Authenticate, find the main location, and return the result of `_SHOP_QUERY` with its response."""
        self._token = yield from self._get_access_token()
        shop, response = yield from self._query_with_response(_SHOP_QUERY, {})
        self._main_location_id = (shop.get("location") or {}).get("id", "")
        return shop, response

    def _fetch_changed_ids(self, previous: SyncCursor, current: SyncCursor) -> Steps[list[str]]:
        """Return the IDs of the products changed since `previous`."""
        products: list[Json] = []
        after = None
        while True:
            query = f"updated_at:>'{checkpoints.format_timestamp(previous.from_s)}Z'"
            variables = {"first": CHANGED_PAGE_SIZE, "after": after, "query": query}
            page = (yield from self._query(_CHANGED_QUERY, variables))["products"]
            products += page["nodes"]
            if not page["pageInfo"]["hasNextPage"]:
                break
            after = page["pageInfo"]["endCursor"]
        added = sum(checkpoints.parse_timestamp_s(product["createdAt"]) > previous.newest_s for product in products)
        if previous.has_deletions(current, added):
            raise FullSyncRequiredError
        return [str(_parse_gid(product["id"])) for product in products]

    def _fetch_variants(self, query: str | None, currency: str) -> Steps[None]:
        """Yield the variants that match `query`, or all of them if it is None."""
        page_size = PAGE_SIZE
        after = None
        while True:
            variables = {"first": page_size, "after": after, "query": query}
            response = yield from self._query(_VARIANTS_QUERY, variables, allow_cost_exceeded=page_size > 1)
            if not response:
                page_size = max(1, page_size // 2)
                continue
            page = response["productVariants"]
            results = {}
            for variant in page["nodes"]:
                item = variant["inventoryItem"]
                if item["inventoryLevels"]["pageInfo"]["hasNextPage"]:  # rare: more than ten locations
                    all_levels = yield from self._query(_LEVELS_QUERY, {"id": item["id"]})
                    item["inventoryLevels"] = all_levels["inventoryItem"]["inventoryLevels"]
                results[f"{_parse_gid(variant['product']['id'])}/{item['id']}"] = self._parse_variant(variant, currency)
            yield ProductBatch(results)
            if not page["pageInfo"]["hasNextPage"]:
                return
            after = page["pageInfo"]["endCursor"]

    def _fetch_inventory_levels(self, item_id: str) -> Steps[list[Json] | None]:
        """Return a variant's inventory level at each location, or None if it is not tracked."""
        item = (yield from self._query(_LEVELS_QUERY, {"id": item_id}))["inventoryItem"]
        return item["inventoryLevels"]["nodes"] if item and item["tracked"] else None

    def _choose_location(self, levels: list[Json], location: str) -> str:
        """Return the ID of the named location, or else of the main or first one that stocks the variant.

        Quantities play no part, because a retry must send the same request.
        """
        for level in levels:
            if _location_name(level, self._main_location_id) == location:
                return str(level["location"]["id"])
        if levels and not location:
            return str(min(level["location"]["id"] for level in levels))
        raise FeedSourceError(
            "The shop does not stock this product at location '{location}'.", location=location or Message("main")
        )

    def _get_access_token(self) -> Steps[str]:
        """Return the access token. An app's token is valid for a day (client credentials grant)."""
        client_id, separator, secret = self._secret.partition(":")
        if not separator:
            return self._secret
        body = urlencode({"grant_type": "client_credentials", "client_id": client_id, "client_secret": secret}).encode()
        response = yield FeedRequest(
            f"{self._base_url}/admin/oauth/access_token",
            "POST",
            {"Content-Type": "application/x-www-form-urlencoded", "Accept": "application/json"},
            body=body,
        )
        assert response is not None
        return str(response.json().get("access_token", ""))

    def _query(self, query: str, variables: Json, *, allow_cost_exceeded: bool = False) -> Steps[Json]:
        """Run a GraphQL query, waiting when throttled.

        With `allow_cost_exceeded`, return {} instead of raising if the query exceeds Shopify's cost limit.
        """
        return (yield from self._query_with_response(query, variables, allow_cost_exceeded=allow_cost_exceeded))[0]

    def _query_with_response(
        self, query: str, variables: Json, *, allow_cost_exceeded: bool = False
    ) -> Steps[tuple[Json, FeedResponse]]:
        """Like `_query`, but also return the HTTP response."""
        body = json.dumps({"query": query, "variables": variables}).encode()
        for _ in range(MAX_ATTEMPTS):
            response = yield FeedRequest(
                f"{self._base_url}/admin/api/{API_VERSION}/graphql.json",
                "POST",
                {"Content-Type": "application/json"},
                secrets={"X-Shopify-Access-Token": self._token},
                body=body,
            )
            assert response is not None
            payload = response.json()
            errors = (error for error in payload.get("errors") or () if isinstance(error, dict))
            codes = {(error.get("extensions") or {}).get("code") for error in errors}
            wait_s = _throttle_delay_s(payload.get("extensions") or {})
            if "THROTTLED" in codes:
                yield FeedDelay(max(wait_s, 1.0))
                continue
            if "MAX_COST_EXCEEDED" in codes and allow_cost_exceeded:
                return {}, response
            if "ACCESS_DENIED" in codes:
                raise FeedSourceError("The credentials lack permission. Grant them read access to products and stock.")
            if codes or payload.get("errors") or not payload.get("data"):
                raise FeedSourceError("The shop rejected the query. Check that coopnode is up to date.")
            if wait_s:
                yield FeedDelay(wait_s)  # the next query will cost about the same
            return payload["data"], response
        raise FeedSourceError("The source is rate limiting requests. Increase the feed's interval.")

    def _parse_variant(self, variant: Json, currency: str) -> RowResult:
        if currency not in self._parsers:
            self._parsers[currency] = ApiRowParser(PRODUCTS, _COLUMNS, currency)
        parser = self._parsers[currency]
        row = parser.name_cells(_to_export_row(variant))
        row.cells["taxable"] = "yes" if variant["taxable"] else "no"
        (prepared,) = prepare_variants([row], has_siblings=variant["product"]["variantsCount"]["count"] > 1)
        listing = parser.parse(prepared)
        if not isinstance(listing, ImportedListing):
            return listing
        if variant["taxable"]:
            listing.listing["tax_included"] = not self._prices_exclude_tax
        stock = _parse_stock(variant)
        return replace(listing, stock=stock) if stock else listing


def _to_export_row(variant: Json) -> TableRow:
    """Convert a variant from the API to a row of Shopify's CSV export, so that the CSV importer can parse it."""
    product = variant["product"]
    item = variant["inventoryItem"]
    weight = ((item.get("measurement") or {}).get("weight")) or {"unit": "GRAMS", "value": 0}
    image = ((product.get("featuredMedia") or {}).get("preview") or {}).get("image") or {}
    cells = {
        "url handle": product["handle"],
        "title": product["title"],
        "description": product.get("descriptionHtml"),
        "vendor": product.get("vendor"),
        "type": product.get("productType"),
        "product category": (product.get("category") or {}).get("fullName"),
        "tags": ", ".join(product.get("tags") or ()),
        "status": product.get("status"),
        "published on online store": "true" if product.get("publishedAt") else "false",
        "product image url": image.get("url"),
        "sku": variant.get("sku"),
        "price": variant.get("price"),
        "barcode": variant.get("barcode"),
        "weight value (grams)": str(round(weight["value"] * _GRAMS_PER_UNIT.get(weight["unit"], 0))),
        "inventory tracker": "shopify" if item["tracked"] else "",
        "continue selling when out of stock": "true" if variant.get("inventoryPolicy") == "CONTINUE" else "false",
    }
    for number, option in enumerate(variant.get("selectedOptions") or (), 1):
        cells |= {f"option{number} name": option["name"], f"option{number} value": option["value"]}
    number = _parse_gid(variant["id"])
    return TableRow(number, number, {column: str(value).strip() for column, value in cells.items() if value})


def _parse_stock(variant: Json) -> tuple[ImportedStockLevel, ...]:
    """Return the stock of all locations together, or nothing if it is not tracked."""
    if not variant["inventoryItem"]["tracked"]:
        return ()
    available = _sum_available(variant["inventoryItem"]["inventoryLevels"]["nodes"])
    if available <= 0 and variant.get("inventoryPolicy") == "CONTINUE":
        return (ImportedStockLevel(available=True),)
    return (ImportedStockLevel(quantity_milli=max(0, available) * 1_000),)


def _sum_available(levels: list[Json]) -> int:
    """A location that has sold more than it had is negative, and takes from the others."""
    return sum(entry["quantity"] for level in levels for entry in level["quantities"])


def _location_name(level: Mapping[str, Any], main_location_id: str) -> str:
    """Return a location's name, or "" for the shop's primary location."""
    location = level["location"]
    return "" if location["id"] == main_location_id else truncate_utf8(location["name"], MAX_LOCATION_BYTES)


def _parse_gid(gid: str) -> int:
    """Return the numeric ID at the end of "gid://shopify/ProductVariant/123"."""
    last = gid.rpartition("/")[2]
    return int(last) if last.isdecimal() else 0


def _throttle_delay_s(extensions: Json) -> float:
    """Return the seconds until the rate limit allows another query of the same cost."""
    cost = extensions.get("cost") or {}
    bucket = cost.get("throttleStatus") or {}
    deficit = cost.get("requestedQueryCost", 0) - bucket.get("currentlyAvailable", 0)
    rate = bucket.get("restoreRate", 0)
    return deficit / rate if bucket and deficit > 0 and rate > 0 else 0.0
