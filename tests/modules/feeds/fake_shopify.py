"""A fake Shopify GraphQL Admin API with pagination, query cost limits and access tokens."""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import parse_qs

from aiohttp import web

from coopnode.modules.feeds.connector_protocol import FeedRequest, FeedResponse
from coopnode.modules.feeds.shopify import API_VERSION

CLIENT_CREDENTIALS = "client-id:client-secret"
INITIAL_DATE = "2026-01-01T00:00:00Z"
Json = dict[str, Any]
MAIN = {"id": "gid://shopify/Location/1", "name": "Shop"}
NORTH = {"id": "gid://shopify/Location/2", "name": "North"}


def make_level(location: Json, quantity: int) -> Json:
    return {"location": location, "quantities": [{"name": "available", "quantity": quantity}]}


def make_variant(number: int, **overrides: Any) -> Json:
    """Build a variant as returned by the API. `product` and `item` override fields of the nested objects."""
    product = {
        "id": f"gid://shopify/Product/{number}",
        "createdAt": INITIAL_DATE,
        "updatedAt": INITIAL_DATE,
        "handle": f"thing-{number}",
        "title": f"Thing {number}",
        "descriptionHtml": "<p>Good.</p>",
        "vendor": "Mill",
        "productType": "Tools",
        "status": "ACTIVE",
        "tags": ["a", "b"],
        "publishedAt": "2026-01-01T00:00:00Z",
        "category": None,
        "variantsCount": {"count": 1},
        "featuredMedia": {"preview": {"image": {"url": "https://cdn.example/1.jpg"}}},
    } | overrides.pop("product", {})
    item = {
        "id": f"gid://shopify/InventoryItem/{number}",
        "tracked": True,
        "measurement": {"weight": {"unit": "KILOGRAMS", "value": 0.5}},
        "inventoryLevels": {"nodes": [make_level(MAIN, 5)]},
    } | overrides.pop("item", {})
    return {
        "id": f"gid://shopify/ProductVariant/{number}",
        "sku": f"S{number}",
        "price": "10.00",
        "barcode": "",
        "taxable": True,
        "inventoryPolicy": "DENY",
        "selectedOptions": [{"name": "Title", "value": "Default Title"}],
        "inventoryItem": item,
        "product": product,
    } | overrides


@dataclass
class FakeShopify:
    """In-memory Shopify variants, throttle state and inventory adjustments."""

    variants: list[Json]
    token: str = "shpat_1"
    max_query_cost: int = 1_000
    """Maximum cost of a single query."""
    available_points: int = 2_000
    restore_rate: int = 100
    page_sizes: list[int] = field(default_factory=list)
    """Page size of each variant query received."""
    idempotency_keys: dict[str, int] = field(default_factory=dict)
    can_write: bool = True
    taxes_included: bool = True

    async def handle(self, request: web.Request) -> web.StreamResponse:
        """Handle an HTTP request."""
        if request.path == "/admin/oauth/access_token":
            form = {name: values[0] for name, values in parse_qs(await request.text()).items()}
            if (
                f"{form['client_id']}:{form['client_secret']}" != CLIENT_CREDENTIALS
                or form["grant_type"] != "client_credentials"
            ):
                return web.json_response({"error": "invalid_client"}, status=401)
            return web.json_response({"access_token": self.token, "scope": "read_products", "expires_in": 86_399})
        if request.path != f"/admin/api/{API_VERSION}/graphql.json":
            return web.json_response({"errors": "Not Found"}, status=404)
        if request.headers.get("X-Shopify-Access-Token") != self.token:
            return web.json_response({"errors": "[API] Invalid API key or access token"}, status=401)
        payload = json.loads(await request.read())
        return web.json_response(self._execute(payload["query"], payload["variables"]))

    def respond(self, request: FeedRequest) -> FeedResponse:
        """Handle a request in process, without a socket."""
        assert request.body is not None
        payload = json.loads(request.body)
        return FeedResponse(200, {}, json.dumps(self._execute(payload["query"], payload["variables"])).encode())

    def _execute(self, query: str, variables: Json) -> Json:
        cost = (15 if "productVariants" in query else 1) * variables.get("first", 1)
        if cost > self.max_query_cost:
            return _error("MAX_COST_EXCEEDED")
        throttle_status = {
            "maximumAvailable": 2_000.0,
            "currentlyAvailable": self.available_points,
            "restoreRate": self.restore_rate,
        }
        extensions = {"cost": {"requestedQueryCost": cost, "throttleStatus": throttle_status}}
        if cost > self.available_points:
            self.available_points += cost  # Refill at once, as if the client had waited.
            return _error("THROTTLED") | {"extensions": extensions}
        self.available_points -= cost
        throttle_status["currentlyAvailable"] = self.available_points
        return {"data": self._resolve(query, variables), "extensions": extensions}

    def _resolve(self, query: str, variables: Json) -> Json:
        if "productVariants" in query:
            self.page_sizes.append(variables["first"])
            product_ids = (variables["query"] or "").removeprefix("product_ids:").split(",")
            nodes = [
                node
                for node in self.variants
                if product_ids == [""] or node["product"]["id"].split("/")[-1] in product_ids
            ]
            return {"productVariants": _paginate(list(map(_truncate_levels, nodes)), variables)}
        products = list({node["product"]["id"]: node["product"] for node in self.variants}.values())
        if "updated_at" in variables.get("query", ""):
            updated_after = variables["query"].removeprefix("updated_at:>").strip("'")
            return {"products": _paginate([node for node in products if node["updatedAt"] > updated_after], variables)}
        if "mutation" in query:
            return {"inventoryAdjustQuantities": {"userErrors": self._adjust_inventory(query, variables)}}
        if "inventoryItem(" in query:
            return {"inventoryItem": self._find_item(variables["id"])}
        latest = sorted(products, key=lambda node: str(node["updatedAt"]))[-1:]
        return {
            "shop": {"currencyCode": "GBP", "taxesIncluded": self.taxes_included},
            "location": {"id": MAIN["id"]},
            "products": {"nodes": latest},
            "productsCount": {"count": len(products)},
        }

    def _find_item(self, item_id: str) -> Json | None:
        return next((node["inventoryItem"] for node in self.variants if node["inventoryItem"]["id"] == item_id), None)

    def _adjust_inventory(self, query: str, variables: Json) -> list[Json]:
        assert "@idempotent(key: $key)" in query
        if not self.can_write:
            return [{"message": "Access denied"}]
        (change,) = variables["input"]["changes"]
        assert change["changeFromQuantity"] is None
        if variables["key"] not in self.idempotency_keys:
            self.idempotency_keys[variables["key"]] = change["delta"]
            item = self._find_item(change["inventoryItemId"])
            assert item is not None
            (inventory_level,) = (
                node for node in item["inventoryLevels"]["nodes"] if node["location"]["id"] == change["locationId"]
            )
            inventory_level["quantities"][0]["quantity"] += change["delta"]
        return []


def _paginate(nodes: list[Json], variables: Json) -> Json:
    start = int(variables["after"] or 0)
    end = start + variables["first"]
    return {"nodes": nodes[start:end], "pageInfo": {"hasNextPage": end < len(nodes), "endCursor": str(end)}}


def _truncate_levels(node: Json) -> Json:
    """Limit a variant's inventory levels to the first page."""
    all_levels = node["inventoryItem"]["inventoryLevels"]["nodes"]
    levels = {"nodes": all_levels[:10], "pageInfo": {"hasNextPage": len(all_levels) > 10}}
    return node | {"inventoryItem": node["inventoryItem"] | {"inventoryLevels": levels}}


def _error(code: str) -> Json:
    return {"errors": [{"message": code.lower(), "extensions": {"code": code}}]}
