"""In-memory co-op for storefront tests: anna sells, bert runs a storefront and cleo buys."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Any

from coopnode.common.errors import NotFoundError
from coopnode.modules.storefronts import views as storefront_views
from coopnode.modules.storefronts.rpc_schemas import (
    AddSectionItem,
    GrantLicense,
    RevokeLicense,
    SetSection,
    SetStorefront,
)
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.storage import Transaction
from coopnode.shop.orders.rpc_schemas import BuyItems, SubmitOrderAction
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support.members import InMemoryCoop, built_once
from tests.support.order_environment import CUSTOMER, FLOUR, SALT
from tests.support.rpc import rpc

STOREFRONT_KEY = "corner"
SECTION_NAME = "Baking"


@dataclass
class StorefrontEnvironment:
    """Three in-memory nodes with helpers for storefront actions."""

    net: InMemoryCoop
    post: FakeTransport

    def get_member_id(self, name: str) -> str:
        return self.net[name].member_id.hex()

    def grant_license(self, seller: str = "anna", **options: Any) -> None:
        """Have a seller license their products, by default to everyone."""
        self.post.execute(seller, rpc(GrantLicense), **{"commission_bp": 1_000, **options})

    def revoke_license(self, license_name: str) -> None:
        """Have anna revoke a license."""
        self.post.execute("anna", rpc(RevokeLicense), name=license_name)

    def add_item(self, sku: str, seller: str = "anna", **options: Any) -> None:
        """Have bert add a product to his storefront."""
        self.post.execute(
            "bert",
            rpc(AddSectionItem),
            storefront=STOREFRONT_KEY,
            section=SECTION_NAME,
            member=self.get_member_id(seller),
            sku=sku,
            **options,
        )

    def get_visible_skus(self, viewer: str = "bert") -> dict[str, list[str]]:
        """Return the SKUs by section that bert's storefront shows on the given node."""
        shop = self.net[viewer]

        def read(tx: Transaction) -> dict[str, list[str]]:
            try:
                storefront = storefront_views.get_storefront(
                    tx, shop.context, self.net["bert"].member_id, STOREFRONT_KEY
                )
            except NotFoundError:
                assert not storefront_views.load_sections(tx, shop.context, self.net["bert"].member_id, STOREFRONT_KEY)
                return {}
            sections = storefront_views.resolve_sections(
                tx, shop.context, CatalogReader(tx, shop.context), storefront, lambda listing: listing
            )
            return {section.name: [item.listing["sku"] for item in section.items] for section in sections}

        return shop.context.database.read(read)

    def place_order(
        self, name: str, *items: tuple[str, int], via: str = "bert", seller: str = "anna", **options: Any
    ) -> str:
        """Order products through a storefront and return the thread ID."""
        data = {"referrer": {"member": self.net[via].member_id, "storefront": STOREFRONT_KEY}}
        arguments = {"customer": CUSTOMER, "price_limit": {"max_total_minor": 100_000, "currency": "EUR"}} | options
        lines = [list(item) for item in items or (("flour", 4),)]
        result = self.post.execute(
            name,
            rpc(BuyItems),
            member=self.get_member_id(seller),
            items=lines,
            data=data,
            **arguments,
        )
        return str(result["id"])

    def fulfill_order(self, order: str) -> None:
        """Have anna record the payment, and ship and complete an order."""
        self.post.execute("anna", rpc(SubmitOrderAction), order=order, side="seller", action="confirm_payment")
        self.post.execute("anna", rpc(SubmitOrderAction), order=order, action="shipment", data={})
        self.post.execute("anna", rpc(SubmitOrderAction), order=order, action="complete", data={})


@built_once
def create_environment(directory: Path) -> StorefrontEnvironment:
    """Create the co-op, stock anna's products and open bert's storefront."""
    net = InMemoryCoop(directory)
    net.create_coop("anna", "bert", "cleo")
    post = FakeTransport(net)
    post.publish_contacts()
    for sku, listing in (("flour", FLOUR | {"category": ["Food", "Flour"]}), ("salt", SALT)):
        net.run_operation("anna", rpc(AddListing), sku=sku, listing=listing, quantity_milli=50_000)
    net.run_operation("anna", rpc(SetShippingMethod), name="parcel", fee_minor=500, currency="EUR")
    net.run_operation(
        "bert",
        rpc(SetStorefront),
        name="Corner",
        text="For bakers.",
    )
    net.run_operation(
        "bert",
        rpc(SetSection),
        storefront=STOREFRONT_KEY,
        name=SECTION_NAME,
        text="We bake.",
    )
    return StorefrontEnvironment(net, post)
