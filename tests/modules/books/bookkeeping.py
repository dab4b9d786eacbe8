"""A shop that sells, and the reports and exports of its books."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime
from pathlib import Path
from typing import Any

from coopnode.modules.books.operations import export_books
from coopnode.modules.books.rpc_schemas import ExportBooks, GetBookReport, IssueMissingDocuments
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.rpc_schemas import CreateOrder
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.taxes.rpc_schemas import SetTaxRate
from tests.support.members import built_once
from tests.support.order_environment import OrderEnvironment, create_environment, run

LISTINGS: dict[str, dict[str, Any]] = {
    "PAN": {"price_minor": 1_190, "tax_bp": 1_900},
    "FLOUR": {"price_minor": 1_070, "tax_bp": 700},
    "FIT": {"price_minor": 11_900, "tax_bp": 1_900, "fulfillment": "service"},
    "GIFT": {"price_minor": 2_000, "tax_category": "O"},
    "MILK": {"price_minor": 149, "tax_bp": 700, "deposit_minor": 25},
    "CHEESE": {"price_minor": 2_490, "tax_bp": 700, "unit": "KGM", "weight_tolerance_bp": 1_000},
}
PARIS = {"name": "Cèdre", "street": "1 rue Haute", "postcode": "75001", "city": "Paris", "country": "FR"}
BERLIN = PARIS | {"postcode": "10115", "city": "Berlin", "country": "DE"}


@built_once
def open_shop(directory: Path, *others: str) -> OrderEnvironment:
    """Return a shop in Berlin on 1 March 2027."""
    env = create_environment(directory, others=others)
    env.net["anna"].context.config = replace(env.net["anna"].context.config, time_zone="Europe/Berlin")
    set_time(env, "2027-03-01T08:00Z")
    for sku, fields in LISTINGS.items():
        run(env, AddListing, sku=sku, listing={"title": sku, "currency": "EUR"} | fields, quantity_milli=10**8)
    run(env, SetShippingMethod, name="parcel", fee_minor=595, currency="EUR", countries=["DE", "FR", "CH"])
    run(env, SetInvoiceSettings, vat_id="DE136695976", tax_free_eu_sales="goods")
    run(env, SetTaxRate, destination="FR", percent="20")
    return env


def set_time(env: OrderEnvironment, time: str) -> None:
    minutes = int(datetime.fromisoformat(time).timestamp() // 60) - env.net["anna"].context.env.now_ms() // 60_000
    assert minutes >= 0
    env.net.clock.tick(minutes)


def sell_for_cash(env: OrderEnvironment, **fields: Any) -> str:
    items = [{"sku": "PAN", "quantity": 2}, {"sku": "FLOUR", "quantity": 1}]
    return str(run(env, CreateOrder, **{"items": items, "is_paid": True, "is_handed_over": True} | fields)["id"])


def report(env: OrderEnvironment, table: str, period: str = "2027-03") -> list[tuple[Any, ...]]:
    rows = run(env, GetBookReport, period=period)["tables"][table]["rows"]
    return [(*row["labels"], *(amount["minor"] for amount in row["amounts"])) for row in rows]


def export(env: OrderEnvironment, file_format: str, period: str = "2027-03") -> bytes:
    context = env.net["anna"].context
    request = ExportBooks(period, file_format, consultant=1_001, client=7)
    return context.database.read(export_books, context, request).content


def complete(env: OrderEnvironment, period: str = "2027-03") -> None:
    for order in run(env, GetBookReport, period=period)["undocumented"]:
        run(env, IssueMissingDocuments, order=order, period=period)
