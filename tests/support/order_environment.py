"""In-memory co-op for order tests."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.rpc_schemas import BuyItems, GetOrder, ListOrders, SubmitOrderAction
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support.members import InMemoryCoop, built_once
from tests.support.rpc import rpc

BILLING = {"address": {"name": "Gil Guest", "street": "Elm 3", "postcode": "10115", "city": "Berlin", "country": "DE"}}

ADDRESS = {"street": "Mill Lane 3", "postcode": "6000", "city": "Lucerne", "country": "CH"}
CUSTOMER: dict[str, Any] = {"name": "Clara Muster", "shipping_address": {"name": "Clara Muster"} | ADDRESS}
INVOICE_SETTINGS: dict[str, Any] = {
    "name": "Anna's Mill",
    "address": "Mill Street 1",
    "postcode": "10115",
    "city": "Berlin",
    "country": "DE",
    "tax_number": "181/815/08155",
    "iban": "DE89370400440532013000",
}
"""The least that a seller must enter to issue invoices."""
FLOUR = {"title": "Flour 1 kg", "price_minor": 250, "currency": "EUR", "tax_bp": 700}
SALT = {"title": "Salt", "price_minor": 100, "currency": "EUR", "tax_bp": 1_900}


@dataclass
class OrderEnvironment:
    """Anna sells flour and salt with free shipping, and bert buys."""

    net: InMemoryCoop
    post: FakeTransport

    def buy(self, *items: tuple[str, int | str], **options: Any) -> str:
        """Place an order from bert to anna and return its thread ID."""
        arguments = {"customer": CUSTOMER, "price_limit": {"max_total_minor": 100_000, "currency": "EUR"}} | options
        anna = self.net["anna"].member_id.hex()
        lines = [list(item) for item in items or (("flour", 3), ("salt", 2))]
        return str(self.post.execute("bert", rpc(BuyItems), member=anna, items=lines, **arguments)["id"])

    def send_event(self, name: str, order: str, action: str, **fields: Any) -> Any:
        """Send an order event as the named member."""
        return self.post.execute(name, rpc(SubmitOrderAction), order=order, action=action, data=fields)

    def view_order(self, name: str, order: str) -> Any:
        """Return an order as the named member sees it."""
        return self.net.run_operation(name, rpc(GetOrder), order=order)

    def list_orders(self, name: str, **filters: Any) -> Any:
        """Return the named member's order list."""
        return self.net.run_operation(name, rpc(ListOrders), **filters)


@built_once
def create_environment(directory: Path, *, auto_accept: bool = True, others: tuple[str, ...] = ()) -> OrderEnvironment:
    """Create the co-op and stock anna's products."""
    net = InMemoryCoop(directory)
    net.create_coop("anna", "bert", *others)
    post = FakeTransport(net)
    post.publish_contacts()
    if not auto_accept:
        context = net["anna"].context
        context.config = replace(context.config, auto_accept_orders=False)
    for sku, listing in (("flour", FLOUR), ("salt", SALT)):
        net.run_operation("anna", rpc(AddListing), sku=sku, listing=listing, quantity_milli=50_000)
    net.run_operation("anna", rpc(SetShippingMethod), name="parcel", fee_minor=0, currency="EUR")
    net.run_operation("anna", rpc(SetInvoiceSettings), **INVOICE_SETTINGS)
    return OrderEnvironment(net, post)


def run(env: OrderEnvironment, request_type: Any, /, **fields: Any) -> Any:
    return env.post.execute("anna", rpc(request_type), **fields)
