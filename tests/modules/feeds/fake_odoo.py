"""A fake Odoo server that implements the JSON-2 API, with records in the form that Odoo 19.0 returns."""

from __future__ import annotations

import json
import operator
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from aiohttp import web

KEY = "0123456789abcdef"
Json = dict[str, Any]
_OPERATORS: dict[str, Callable[[Any, Any], bool]] = {
    "=": operator.eq,
    ">": operator.gt,
    "in": lambda value, values: value in values,
    "like": lambda value, part: part in value,
}
INITIAL_DATE = "2026-01-01 00:00:00"


def make_product(number: int, **overrides: Any) -> Json:
    """Build a product as returned by `search_read`."""
    return {
        "id": number,
        "name": f"Thing {number}",
        "display_name": f"[O{number}] Thing {number}",
        "default_code": f"O{number}",
        "barcode": False,
        "lst_price": 10.1,
        "currency_id": [1, "EUR"],
        "description_sale": False,
        "categ_id": [4, "Food / Flour"],
        "weight": 0.5,
        "weight_uom_name": "kg",
        "product_tmpl_id": [number, f"[O{number}] Thing {number}"],
        "product_template_attribute_value_ids": [],
        "taxes_id": [],
        "uom_id": [1, "Units"],
        "is_storable": True,
        "free_qty": 5.0,
        "sale_ok": True,
        "active": True,
        "create_date": INITIAL_DATE,
        "write_date": INITIAL_DATE,
    } | overrides


def make_quant(number: int, product_id: int, quantity: float) -> Json:
    """Build a stock quant: the quantity of one product at one location."""
    return {
        "id": number,
        "product_id": [product_id, f"Thing {product_id}"],
        "location_id.usage": "internal",
        "lot_id": False,
        "quantity": quantity,
        "write_date": INITIAL_DATE,
    }


@dataclass
class FakeOdoo:
    """In-memory Odoo products and stock."""

    products: list[Json]
    quants: list[Json] = field(default_factory=list)
    has_stock: bool = True
    moves: list[Json] = field(default_factory=list)
    taxes: list[Json] = field(default_factory=list)
    options: list[Json] = field(default_factory=list)
    database: str | None = None
    calls: int = 0
    responses_to_drop: int = 0
    """Number of upcoming writes that are applied but answered with an error."""

    async def handle(self, request: web.Request) -> web.StreamResponse:
        """Handle an HTTP request."""
        if request.headers.get("Authorization") != f"Bearer {KEY}":
            return _error(401, "werkzeug.exceptions.Unauthorized", "Invalid apikey")
        if request.headers.get("X-Odoo-Database") != self.database:
            return _error(404, "werkzeug.exceptions.NotFound", "No database")
        self.calls += 1
        payload = json.loads(await request.read())
        model, method = request.path.removeprefix("/json/2/").split("/")
        table = {
            "product.product": self.products,
            "account.tax": self.taxes,
            "product.template.attribute.value": self.options,
            "stock.quant": self.quants,
            "stock.move": self.moves,
        }[model]
        if model.startswith("stock") and not self.has_stock:
            return _error(404, "werkzeug.exceptions.NotFound", "the model does not exist")
        if method == "fields_get":
            names = {name for record in self.products for name in record}
            return web.json_response({name: {"type": "x"} for name in names if self.has_stock or "qty" not in name})
        if method == "write":
            (row,) = (record for record in table if record["id"] in payload["ids"])
            if payload["context"].get("inventory_mode"):
                row["quantity"] = payload["vals"]["inventory_quantity_auto_apply"]
                name = payload["context"]["inventory_name"]
                self.moves.append(
                    {
                        "id": len(self.moves) + 1,
                        "product_id": row["product_id"],
                        "inventory_name": f"{name} (Anna)",
                        "write_date": INITIAL_DATE,
                    }
                )
            if self.responses_to_drop:
                self.responses_to_drop -= 1
                return _error(502, "proxy", "Bad gateway")
            return web.json_response(True)
        domain = payload["domain"]
        if method == "search_count":
            return web.json_response(len(_filter_records(table, domain)))
        known_fields = {name for record in table for name in record} or set(payload["fields"])
        if not set(payload["fields"]) <= known_fields or (not self.has_stock and "free_qty" in payload["fields"]):
            return _error(500, "builtins.ValueError", "Invalid field")
        matches = _filter_records(table, domain)
        name, _, order = payload["order"].partition(" ")
        matches.sort(key=lambda record: record[name], reverse=order == "desc")
        return web.json_response(
            [{name: record[name] for name in ("id", *payload["fields"])} for record in matches[: payload["limit"]]]
        )


def _filter_records(table: list[Json], domain: list[tuple[str, str, Any]]) -> list[Json]:
    """Return the records that match the domain. Relations are compared by ID."""
    return [
        record
        for record in table
        if all(_OPERATORS[op](_unwrap_relation(record.get(name)), value) for name, op, value in domain)
        and (record.get("active", True) or any(name == "active" for name, _, _ in domain))
    ]


def _unwrap_relation(value: Any) -> Any:
    return value[0] if isinstance(value, list) else value


def _error(status: int, name: str, message: str) -> web.Response:
    return web.json_response({"name": name, "message": message, "arguments": [message], "context": {}}, status=status)
