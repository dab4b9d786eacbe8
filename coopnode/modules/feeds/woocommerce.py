"""Connector for the WooCommerce REST API v3 (`/wp-json/wc/v3`).

Products are mapped to the columns of WooCommerce's CSV export and parsed by that importer, so files and the API give
the same listings.

Reference: WooCommerce REST API v3 (products, variations, categories, data, settings, tax rates).
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from decimal import Decimal
from html import unescape
from http import HTTPStatus
from typing import Any
from urllib.parse import urlencode

from msgspec import Struct

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import format_tax_rate, parse_tax_rate
from coopnode.common.schemas import Json
from coopnode.modules.feeds import checkpoints
from coopnode.modules.feeds.checkpoints import SyncCursor
from coopnode.modules.feeds.connector_protocol import (
    ConnectorSteps,
    FeedRequest,
    FeedResponse,
    FeedSourceError,
    FullSyncRequiredError,
    ProductBatch,
    Steps,
    raise_for_status,
)
from coopnode.modules.feeds.credentials import build_auth_headers
from coopnode.modules.feeds.models import FeedConfig
from coopnode.node.p2p.address_policy import AddressKind, classify_url
from coopnode.protocol.decimals import ExactNumber
from coopnode.shop.imports.formats.importers.woocommerce import WooCommerceRowParser
from coopnode.shop.imports.models import RowResult
from coopnode.shop.imports.table_sources import TableRow

PAGE_SIZE = 100
"""Results per page; the API's maximum."""
MAX_ATTRIBUTES = 50
SALE_META_KEY = "_coopnode_sale"
"""The product metadata key that stores the latest sales applied to its stock."""
MAX_REMEMBERED_SALES = 100
"""Other sales of a product can overtake one that waits for its retry."""
_BACKORDERS = {"no": "0", "notify": "notify", "yes": "1"}
_COLUMNS = tuple(f"attribute {number} name" for number in range(1, MAX_ATTRIBUTES + 1))


class WooCommerceConnector:
    """Connector for one WooCommerce shop."""

    def __init__(self, feed: FeedConfig, secret: str) -> None:
        self._api = f"{feed.source}/wp-json/wc/v3"
        key, _, consumer_secret = secret.partition(":")
        self._auth_methods: list[Json] = [{"secrets": build_auth_headers(secret)}]
        if consumer_secret:
            self._auth_methods.append(
                {"secret_query": urlencode({"consumer_key": key, "consumer_secret": consumer_secret})}
            )
            if feed.source.startswith("http://"):  # over plain HTTP, WooCommerce accepts only OAuth signatures
                self._auth_methods.insert(0, {"signs_with": secret})
                # Otherwise an attacker could force a fallback that reveals the secret.
                if classify_url(feed.source) is AddressKind.PUBLIC:
                    del self._auth_methods[1:]
        self._currency = feed.currency

    def fetch_listings(self, _default_currency: str, cursor: str = "") -> ConnectorSteps:
        """Read all published products and variations, or those changed since `cursor`.

        Prices are in the shop's currency.
        """
        settings = yield from self._fetch_settings()
        current = yield from self._fetch_cursor(settings)
        previous = checkpoints.parse_cursor(cursor)
        if previous is None:
            yield from self._fetch_all_products(settings)
        elif current is None or current.settings != previous.settings:
            raise FullSyncRequiredError
        elif not previous.is_unchanged(current):
            yield from self._fetch_changes(settings, previous, current)
        return "" if current is None else current.to_text()

    def adjust_stock(self, remote_id: str, _location: str, change: int, idempotency_key: str) -> ConnectorSteps:
        """Adjust a product's stock and return the new quantity, or "" if it is not tracked.

        `idempotency_key` is saved with the change, so that a retry does not apply it twice. Uses WooCommerce's
        undocumented `inventory_delta` parameter, which its REST API has had since the first version.
        """
        product, _, variation = remote_id.partition("/")
        path = f"products/{product}/variations/{variation}" if variation else f"products/{product}"
        data = (yield from self._request(path)).json()
        if data.get("manage_stock") == "parent":
            path = f"products/{product}"
            data = (yield from self._request(path)).json()
        if not data.get("manage_stock") or data.get("stock_quantity") is None:
            return ""
        previous = Decimal(str(data["stock_quantity"]))
        applied = _list_applied_sales(data)
        if idempotency_key in applied:
            return _format_quantity(previous)  # The response was lost.
        applied = [*applied, idempotency_key][-MAX_REMEMBERED_SALES:]
        metadata = {"meta_data": [{"key": SALE_META_KEY, "value": " ".join(applied)}]}
        quantity = yield from self._update_product(path, {"inventory_delta": change, **metadata})
        if quantity != previous + change:
            yield ProductBatch(note=Message("The stock was changed in the shop at the same time."))
        return _format_quantity(quantity)

    # Reading

    def _fetch_cursor(self, settings: _PriceSettings) -> Steps[SyncCursor | None]:
        """Return a sync cursor with the time of the shop's latest change, or None if it cannot be determined.

        Orders are checked too, because they reduce stock without updating the product's date (WooCommerce issue 40060).
        If the shop has product variations, WooCommerce 10.3 or later is required.
        """
        newest_s = 0
        count = 0
        first_response = None
        latest_query = {"orderby": "modified", "order": "desc", "per_page": 1, "_fields": "id,date_modified_gmt"}
        for path in ("products", "orders", "variations"):
            response = yield from self._request(f"{path}?{urlencode(latest_query)}", may_fail=True)
            if response.status == HTTPStatus.NOT_FOUND and path == "variations":
                query = urlencode({"type": "variable", "per_page": 1, "_fields": "id"})
                if _parse_list((yield from self._request(f"products?{query}"))):
                    return None
            elif response.status != HTTPStatus.OK:
                return None
            else:
                for item in _parse_list(response):
                    newest_s = max(newest_s, checkpoints.parse_timestamp_s(item.get("date_modified_gmt")))
            if first_response is None:
                first_response = response
                count = _get_total(response)
        assert first_response is not None
        return checkpoints.build_cursor(newest_s, count, first_response, settings)

    def _fetch_all_products(self, settings: _PriceSettings) -> Steps[None]:
        """Read all published products."""
        parser = yield from self._build_parser(settings)
        previous_total = -1
        page = 1
        while True:
            query = urlencode(
                {"status": "publish", "orderby": "id", "order": "asc", "per_page": PAGE_SIZE, "page": page}
            )
            response = yield from self._request(f"products?{query}")
            products: list[Json] = _parse_list(response)
            results = yield from self._parse_products(parser, products)
            total = _get_total(response)
            # With offset pagination, a deletion between two pages makes us miss a product.
            yield ProductBatch(results, is_complete=total >= previous_total)
            previous_total = total
            if not products or ('rel="next"' not in response.headers.get("link", "") and len(products) < PAGE_SIZE):
                return
            page += 1

    def _fetch_changes(self, settings: _PriceSettings, previous: SyncCursor, current: SyncCursor) -> Steps[None]:
        """Read the products changed since `previous`, published or not."""
        changed_query: Json = {
            "modified_after": checkpoints.format_timestamp(previous.from_s),
            "dates_are_gmt": "true",
            "orderby": "id",
        }
        changed: list[Json] = yield from self._fetch_all("products", **changed_query)
        added = sum(checkpoints.parse_timestamp_s(item.get("date_created_gmt")) > previous.newest_s for item in changed)
        if previous.has_deletions(current, added):
            raise FullSyncRequiredError
        orders = yield from self._fetch_all("orders", **changed_query, _fields="id,line_items")
        touched = {line.get("product_id") for item in orders for line in item.get("line_items") or ()}
        for item in (yield from self._fetch_all("variations", **changed_query, may_fail=True, _fields="id,parent_id")):
            touched.add(item.get("parent_id"))
        remaining_ids = sorted(item for item in touched - {item["id"] for item in changed} if item)
        for start in range(0, len(remaining_ids), PAGE_SIZE):
            product_ids = ",".join(map(str, remaining_ids[start : start + PAGE_SIZE]))
            changed += yield from self._fetch_all("products", include=product_ids)
        if changed:
            parser = yield from self._build_parser(settings)
            yield ProductBatch((yield from self._parse_products(parser, changed)))

    def _build_parser(self, settings: _PriceSettings) -> Steps[_ProductParser]:
        """Build a product parser with the shop's weight unit and categories."""
        weight_unit = (yield from self._fetch_setting("settings/products/woocommerce_weight_unit")) or "kg"
        paths = _build_category_paths((yield from self._fetch_all("products/categories", orderby="id")))
        row_parser = WooCommerceRowParser((*_COLUMNS, f"weight ({weight_unit})"), settings.currency)
        return _ProductParser(row_parser, weight_unit, paths, settings)

    def _fetch_settings(self) -> Steps[_PriceSettings]:
        """Fetch the currency, the tax rates at the shop's location and whether prices include tax."""
        currency = self._currency or (yield from self._fetch_setting("data/currencies/current", "code"))
        if (yield from self._fetch_setting("settings/general/woocommerce_calc_taxes")) != "yes":
            return _PriceSettings(currency)
        included = yield from self._fetch_setting("settings/tax/woocommerce_prices_include_tax")
        region = yield from self._fetch_setting("settings/general/woocommerce_default_country")
        rates = _select_rates((yield from self._fetch_all("taxes")), region)
        return _PriceSettings(currency, has_taxes=True, prices_exclude_tax=included == "no", rates=rates)

    def _parse_products(self, parser: _ProductParser, products: list[Json]) -> Steps[dict[str, RowResult]]:
        """Parse products, fetching the variations of variable ones."""
        results: dict[str, RowResult] = {}
        for item in products:
            results[str(item["id"])] = parser.parse_product(item)
            if item.get("type") == "variable":
                for variation in (yield from self._fetch_all(f"products/{item['id']}/variations")):
                    row = {**variation, "type": "variation", "parent_id": item["id"]}
                    results[f"{item['id']}/{variation['id']}"] = parser.parse_product(row)
        return results

    # Requests

    def _request(self, path: str, *, may_fail: bool = False, change: Json | None = None) -> Steps[FeedResponse]:
        """Send a request, trying each authentication method: some servers strip the Authorization header."""
        for auth_method in tuple(self._auth_methods):
            response = yield FeedRequest(
                f"{self._api}/{path}",
                "GET" if change is None else "PUT",
                {"Accept": "application/json", "Content-Type": "application/json"},
                **auth_method,
                body=None if change is None else json.dumps(change).encode(),
                may_fail=True,
                # Never retry writes directly; a later attempt checks the idempotency key first.
                no_retry=change is not None,
            )
            if response is None or response.status != HTTPStatus.UNAUTHORIZED:
                self._auth_methods.remove(auth_method)
                self._auth_methods.insert(0, auth_method)  # try the successful method first next time
                break
        assert response is not None
        if not may_fail:
            raise_for_status(response)
        return response

    def _fetch_setting(self, path: str, name: str = "value") -> Steps[str]:
        """Return a shop setting. Raises FeedSourceError if it may not be read, since prices depend on it."""
        response = yield from self._request(path, may_fail=True)
        if response.status == HTTPStatus.FORBIDDEN:
            raise FeedSourceError(
                "The API key may not read the shop's currency and tax settings. Create a key for a user with the role "
                "Shop manager or Administrator."
            )
        raise_for_status(response)
        return str(response.json().get(name) or "")

    def _update_product(self, path: str, data: Json) -> Steps[Decimal]:
        """Update a product and return its new stock quantity."""
        response = yield from self._request(path, change=data)
        return Decimal(str(response.json().get("stock_quantity") or 0))

    def _fetch_all(self, path: str, *, may_fail: bool = False, **query: Any) -> Steps[list[Json]]:
        """Return all pages of a list. With `may_fail`, an error ends the list instead of raising."""
        items: list[Json] = []
        page = 1
        while True:
            page_path = f"{path}?{urlencode({**query, 'per_page': PAGE_SIZE, 'page': page})}"
            response = yield from self._request(page_path, may_fail=may_fail)
            if response.status != HTTPStatus.OK:
                return items
            page_items = _parse_list(response)
            items += page_items
            if len(page_items) < PAGE_SIZE:
                return items
            page += 1


def _parse_list(response: FeedResponse) -> list[Json]:
    data = response.json()
    if not isinstance(data, list) or not all(isinstance(item, dict) and "id" in item for item in data):
        raise FeedSourceError("The shop did not return the expected data. Check its URL.")
    return data


def _list_applied_sales(product: dict[str, Any]) -> list[str]:
    values = {item.get("key"): item.get("value") for item in product.get("meta_data") or ()}
    return str(values.get(SALE_META_KEY) or "").split()


def _format_quantity(number: Decimal) -> str:
    return f"{number.normalize():f}"


def _get_total(response: FeedResponse) -> int:
    """Return the total number of items in a paginated list."""
    return int(response.headers.get("x-wp-total", "0") or 0)


class _ProductParser(Struct, frozen=True):
    """Parses products as returned by the API."""

    row_parser: WooCommerceRowParser
    weight_unit: str
    """The shop-wide weight unit."""
    category_paths: dict[int, str]
    """Category ID -> path."""
    settings: _PriceSettings

    def parse_product(self, item: Json) -> RowResult:
        """Parse a product or variation."""
        row = _to_export_row(item, self.weight_unit, self.category_paths)
        return self.row_parser.parse_row(row, self.settings.get_tax_cells(item))


@dataclass(frozen=True, slots=True)
class _PriceSettings:
    """The settings of a shop that say what its prices mean."""

    currency: str
    has_taxes: bool = False
    prices_exclude_tax: bool = False
    rates: dict[str, ExactNumber] = field(default_factory=dict)
    """Tax class -> rate in basis points, for classes with exactly one rate."""

    def get_tax_cells(self, item: Json) -> dict[str, str]:
        """Return the tax of a product or variation, as cells named by field."""
        if not self.has_taxes:
            return {}
        if item.get("tax_status", "taxable") != "taxable":
            return {"tax_percent": "0"}
        rate = self.rates.get(item.get("tax_class") or "standard")
        cells = {} if rate is None else {"tax_percent": format_tax_rate(rate)}
        return cells | {"tax_included": "no" if self.prices_exclude_tax else "yes"}


def _select_rates(rates: list[Json], region: str) -> dict[str, ExactNumber]:
    """Return the tax rates that apply throughout the shop's country or state, such as "DE" or "US:CA"."""
    country, _, state = region.partition(":")
    rates_by_class: dict[str, set[ExactNumber]] = {}
    for item in rates:
        applies = item.get("country") in ("", country) and item.get("state") in ("", state)
        if applies and not (item.get("postcodes") or item.get("cities")):
            with suppress(ParseError):
                rates_by_class.setdefault(str(item.get("class")), set()).add(parse_tax_rate(str(item.get("rate"))))
    return {name: min(class_rates) for name, class_rates in rates_by_class.items() if len(class_rates) == 1}


def _build_category_paths(categories: list[Json]) -> dict[int, str]:
    """Return each category's full path, as in WooCommerce's CSV export: "Food > Flour"."""
    by_id = {category["id"]: category for category in categories}

    def iter_ancestors(number: int) -> Iterator[str]:
        for _ in by_id:  # bounded, in case the categories form a cycle
            ancestor = by_id.get(number)
            if ancestor is None:
                return
            yield _escape_name(ancestor.get("name", ""))
            number = ancestor.get("parent", 0)

    return {number: " > ".join(reversed(list(iter_ancestors(number)))) for number in by_id}


def _to_export_row(product: Json, weight_unit: str, paths: dict[int, str]) -> TableRow:
    """Convert a product or variation from the API to a row of WooCommerce's CSV export."""
    is_variation = product["type"] == "variation"
    manage_stock = product.get("manage_stock")
    images = product.get("images") or ([product["image"]] if product.get("image") else [])
    quantity = product.get("stock_quantity") if manage_stock else None
    cells = {
        "id": str(product["id"]),
        "type": str(product["type"]),
        "sku": product.get("sku"),
        "gtin, upc, ean, or isbn": product.get("global_unique_id"),
        "name": unescape(product.get("name") or ""),
        "published": "1" if product.get("status", "publish") == "publish" and not product.get("post_password") else "0",
        "visibility in catalog": product.get("catalog_visibility"),
        "short description": product.get("short_description"),
        "description": product.get("description"),
        "date sale price starts": _get_time(product, "date_on_sale_from"),
        "date sale price ends": _get_time(product, "date_on_sale_to"),
        "in stock?": "0" if product.get("stock_status") == "outofstock" else "1",
        "stock": "parent" if manage_stock == "parent" else quantity,
        "backorders allowed?": _BACKORDERS.get(product.get("backorders") or "no"),
        f"weight ({weight_unit})": product.get("weight"),
        "sale price": product.get("sale_price"),
        "regular price": product.get("regular_price") or product.get("price"),
        "categories": ", ".join(
            paths.get(entry["id"], _escape_name(entry.get("name", ""))) for entry in product.get("categories", [])
        ),
        "tags": ", ".join(_escape_name(entry["name"]) for entry in product.get("tags", [])),
        "brands": ", ".join(_escape_name(entry["name"]) for entry in product.get("brands", [])),
        "images": ", ".join(entry["src"].replace(",", "\\,") for entry in images if entry.get("src")),
        "parent": f"id:{product['parent_id']}" if is_variation else "",
    }
    for number, entry in enumerate(product.get("attributes", [])[:MAX_ATTRIBUTES], 1):
        values = [entry.get("option", "")] if is_variation else entry.get("options", [])
        cells[f"attribute {number} name"] = unescape(entry.get("name", ""))
        cells[f"attribute {number} value(s)"] = ", ".join(map(_escape_name, values))
    text = {column: str(value).strip() for column, value in cells.items() if value not in (None, "")}
    return TableRow(product["id"], product["id"], text)


def _get_time(product: Json, name: str) -> str:
    """Return a time with its offset, because the shop's time zone need not be the seller's."""
    return f"{product[f'{name}_gmt']}+00:00" if product.get(f"{name}_gmt") else ""


def _escape_name(name: str) -> str:
    """Escape a name for a comma-separated list, as WooCommerce's CSV export does. WordPress stores names as HTML."""
    return unescape(name).replace(",", "\\,")
