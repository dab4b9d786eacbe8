"""A fake WooCommerce REST API with authentication, pagination and variations.

Its records are what WooCommerce 11.0.1 returned for sample products, without links and HTML.
"""

from __future__ import annotations

import hmac
import json
from base64 import b64encode
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from email.utils import format_datetime
from pathlib import Path
from typing import Any
from urllib.parse import quote

from aiohttp import web

KEYS = "ck_key:cs_secret"
Json = dict[str, Any]
_RECORDED = Path(__file__).with_name("woocommerce_11_responses.json").read_text("utf-8")


def load_recorded_shop() -> FakeWooCommerce:
    """Return the recorded shop: in Germany, with net prices in euros and tax rates of 19 % and 7 %."""
    recorded = json.loads(_RECORDED)
    rate = {"country": "DE", "state": "", "postcodes": [], "cities": []}
    return FakeWooCommerce(
        recorded["products"],
        {int(parent): variations for parent, variations in recorded["variations"].items()},
        [{"id": 16, "name": "Food &amp; Drink", "parent": 0}, {"id": 17, "name": "Flour, meal", "parent": 16}],
        settings={"woocommerce_calc_taxes": "yes", "woocommerce_default_country": "DE:DE-BE"},
        taxes=[
            rate | {"id": 1, "rate": "19.0000", "class": "standard"},
            rate | {"id": 2, "rate": "7.0000", "class": "reduced-rate"},
        ],
        now=datetime(2026, 12, 27, tzinfo=UTC),
    )


_PLAIN_PRODUCT = json.dumps(next(item for item in json.loads(_RECORDED)["products"] if item["sku"] == "NOPRICE"))


def make_product(number: int, **fields: Any) -> Json:
    """Build a product with default fields, as returned by `GET /products`."""
    defaults = {
        "id": number,
        "name": f"Product {number}",
        "sku": f"W{number}",
        "price": "10.00",
        "regular_price": "10.00",
        "manage_stock": True,
        "stock_quantity": 5,
        "categories": [],
        "date_created_gmt": "2026-01-01T00:00:00",
        "date_modified_gmt": "2026-01-01T00:00:00",
    }
    return dict(json.loads(_PLAIN_PRODUCT)) | defaults | fields


@dataclass
class FakeWooCommerce:
    """In-memory WooCommerce products with a request log."""

    products: list[Json]
    variations: dict[int, list[Json]] = field(default_factory=dict)
    categories: list[Json] = field(default_factory=list)
    requests: list[str] = field(default_factory=list)
    requests_to_throttle: int = 0
    """Number of upcoming requests to reject with 429."""
    products_to_delete: int = 0
    """Number of products to delete after the first page is served."""
    forwards_auth_header: bool = True
    """Some servers strip `Authorization`. Keys in the query string work either way."""
    is_secure: bool = False
    """Whether the shop sees the request as HTTPS. If not, it accepts only OAuth signatures."""
    accepts_oauth: bool = True
    used_nonces: set[str] = field(default_factory=set)
    exposes_settings: bool = True
    has_variations_endpoint: bool = True
    """Whether all variations can be listed in one request (WooCommerce 10.3 and later)."""
    settings: dict[str, str] = field(default_factory=dict)
    """Tax settings. Taxes are disabled by default."""
    taxes: list[Json] = field(default_factory=list)
    orders: list[Json] = field(default_factory=list)
    now: datetime = datetime(2026, 1, 2, tzinfo=UTC)
    responses_to_drop: int = 0
    """Number of upcoming writes that are applied but answered with an error."""
    concurrent_sales: int = 0
    """Quantity sold in the shop just before the next update."""

    def advance_clock(self) -> str:
        """Advance the clock by an hour and return the time in the API's format."""
        self.now += timedelta(hours=1)
        return self.now.replace(tzinfo=None).isoformat()

    def update_product(self, record: Json, **fields: Any) -> None:
        """Edit a product or variation."""
        record.update(fields, date_modified_gmt=self.advance_clock())

    def add_product(self, record: Json) -> None:
        """Add a new product."""
        time = self.advance_clock()
        self.products.append({**record, "date_created_gmt": time, "date_modified_gmt": time})

    def place_order(self, record: Json, quantity: int, parent: int = 0) -> None:
        """Sell in the shop. The product's modification date does not change (WooCommerce issue 40060)."""
        record["stock_quantity"] -= quantity
        line = {"product_id": parent or record["id"], "quantity": quantity}
        self.orders.append(
            {
                "id": 9_000 + len(self.orders),
                "date_modified_gmt": self.advance_clock(),
                "line_items": [line],
                "billing": "secret",
            }
        )

    async def handle(self, request: web.Request) -> web.StreamResponse:
        """Handle an HTTP request."""
        path = request.path.removeprefix("/wp-json/wc/v3/")
        if path == request.path:
            return web.Response(status=404, text="<h1>Nothing here</h1>", content_type="text/html")
        self.requests.append(f"{request.method} {path}")
        authorization = request.headers.get("Authorization") if self.forwards_auth_header else None
        in_query = f"{request.query.get('consumer_key')}:{request.query.get('consumer_secret')}"
        has_valid_keys = authorization == f"Basic {b64encode(KEYS.encode()).decode()}" or (
            authorization is None and in_query == KEYS
        )
        if not (has_valid_keys and self.is_secure) and not (self.accepts_oauth and self._is_signed(request)):
            return _error(401, "woocommerce_rest_cannot_view")
        if self.requests_to_throttle:
            self.requests_to_throttle -= 1
            return web.json_response({"code": "too_many"}, status=429, headers={"Retry-After": "3"})
        segments = path.split("/")
        if path in ("data/currencies/current", "settings/products/woocommerce_weight_unit"):
            if not self.exposes_settings:
                return _error(403, "woocommerce_rest_cannot_view")
            return web.json_response({"code": "CHF", "name": "Swiss franc"} if "data" in path else {"value": "g"})
        if path.startswith("settings/"):
            return web.json_response({"id": segments[-1], "value": self.settings.get(segments[-1], "no")})
        if path == "taxes":
            return self._paginate(request, self.taxes)
        if path == "products/categories":
            return self._paginate(request, self.categories)
        if path in ("products", "orders", "variations"):
            return self._list_records(request, path)
        if len(segments) == 3:
            return self._paginate(request, self._list_variations(int(segments[1])))
        records = self.products if len(segments) == 2 else self.variations[int(segments[1])]
        record = next((record for record in records if record["id"] == int(segments[-1])), None)
        if record is None:
            return _error(404, "woocommerce_rest_product_invalid_id")
        if request.method == "PUT":
            self._put(record, await request.json())
            if self.responses_to_drop:
                self.responses_to_drop -= 1
                return web.Response(status=502)
        return web.json_response(record)

    def _list_variations(self, parent_id: int) -> list[Json]:
        """Return a product's variations. Those without a SKU report their parent's."""
        parent = next(record for record in self.products if record["id"] == parent_id)
        return [record | {"sku": record["sku"] or parent["sku"]} for record in self.variations[parent_id]]

    def _is_signed(self, request: web.Request) -> bool:
        """Verify the signature like `WC_REST_Authentication::check_oauth_signature`."""
        params = dict(request.query)
        signature = params.pop("oauth_signature", "")
        nonce = params.get("oauth_nonce", "")
        if params.get("oauth_consumer_key") != KEYS.partition(":")[0] or nonce in self.used_nonces:
            return False
        self.used_nonces.add(nonce)
        pairs = "%26".join(
            f"{quote(quote(name, safe=''), safe='')}%3D{quote(quote(params[name], safe=''), safe='')}"
            for name in sorted(params)
        )
        text = f"{request.method}&{quote(str(request.url.with_query(None)), safe='')}&{pairs}"
        digest = hmac.new(f"{KEYS.partition(':')[2]}&".encode(), text.encode(), "sha256").digest()
        return b64encode(digest).decode() == signature

    def _put(self, record: Json, fields: Json) -> None:
        record["stock_quantity"] -= self.concurrent_sales
        self.concurrent_sales = 0
        record["stock_quantity"] += fields.pop("inventory_delta", 0)
        self.update_product(record, **fields)

    def _list_records(self, request: web.Request, path: str) -> web.Response:
        """Serve a collection, filtered by date, ID, type and status."""
        if path == "variations" and not self.has_variations_endpoint:
            return _error(404, "rest_no_route")
        records = {
            "products": self.products,
            "orders": self.orders,
            "variations": [
                {**record, "parent_id": parent} for parent, children in self.variations.items() for record in children
            ],
        }[path]
        query = request.query
        if query.get("status", "any") != "any":
            records = [record for record in records if record["status"] == query["status"]]
        if "type" in query:
            records = [record for record in records if record["type"] == query["type"]]
        if "include" in query:
            records = [record for record in records if str(record["id"]) in query["include"].split(",")]
        if "modified_after" in query:
            assert query["dates_are_gmt"] == "true"
            records = [record for record in records if record["date_modified_gmt"] > query["modified_after"]]
        if query.get("orderby") == "modified":
            records = sorted(
                records, key=lambda record: str(record["date_modified_gmt"]), reverse=query["order"] == "desc"
            )
        if "_fields" in query:
            records = [{name: record.get(name) for name in query["_fields"].split(",")} for record in records]
        return self._paginate(request, records)

    def _paginate(self, request: web.Request, records: list[Json]) -> web.Response:
        size = int(request.query.get("per_page", 10))
        page = int(request.query.get("page", 1))
        if size > 100:
            return _error(400, "rest_invalid_param")
        pages = -(-len(records) // size)
        headers = {"X-WP-Total": str(len(records)), "X-WP-TotalPages": str(pages), "Date": format_datetime(self.now)}
        if page < pages:
            headers["Link"] = f'<{request.url.update_query(page=page + 1)}>; rel="next"'
        response = web.json_response(records[(page - 1) * size : page * size], headers=headers)
        if self.products_to_delete and "status" in request.query:
            del self.products[: self.products_to_delete]
            self.products_to_delete = 0
        return response


def _error(status: int, code: str) -> web.Response:
    return web.json_response({"code": code, "message": "No.", "data": {"status": status}}, status=status)
