"""In-memory co-op for storefront tests: anna sells, bert runs a storefront and cleo buys."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Any

from coopnode.catalog.queries import CatalogReader
from coopnode.core.context import NodeContext
from coopnode.core.post_commit import PostCommit
from coopnode.inventory.rpc_schemas import AddListing
from coopnode.sales.orders import operations as order_operations
from coopnode.sales.shipping import operations as shipping_operations
from coopnode.sales.storefronts import licenses, sections
from coopnode.sales.storefronts import operations as storefront_operations
from coopnode.sales.storefronts import views as storefront_views
from coopnode.storage import Transaction
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.unit.p2p.messaging.fake_transport import FakeTransport
from tests.unit.sales.order_environment import CUSTOMER, FLOUR, SALT

STOREFRONT_KEY, SECTION_NAME = "corner", "Baking"


@dataclass
class StorefrontEnvironment:
    """Three in-memory nodes with helpers for storefront actions."""

    net: InMemoryCoop
    post: FakeTransport

    def get_member_id(self, name: str) -> str:
        return self.net[name].member_id.hex()

    def grant_license(self, seller: str = "anna", **options: Any) -> None:
        """Have a seller license their products, by default to everyone."""
        terms = {"commission_bp": 1_000, **options.pop("data", {})}

        def grant(tables: Transaction, core: NodeContext) -> tuple[Any, PostCommit]:
            return licenses.grant_license(tables, core, data=terms, **options)

        self.post.execute(seller, grant)

    def revoke_license(self, license_name: str) -> None:
        """Have anna revoke a license."""
        self.post.execute("anna", lambda tables, core: licenses.revoke_license(tables, core, name=license_name))

    def add_item(self, sku: str, seller: str = "anna", **options: Any) -> None:
        """Have bert add a product to his storefront."""
        self.post.execute(
            "bert",
            sections.add_section_item,
            front=STOREFRONT_KEY,
            section=SECTION_NAME,
            member=self.get_member_id(seller),
            sku=sku,
            **options,
        )

    def get_visible_skus(self, viewer: str = "bert") -> dict[str, list[str]]:
        """Return the SKUs by section that bert's storefront shows on the given node."""
        shop = self.net[viewer]

        def read(tables: Transaction) -> dict[str, list[str]]:
            operator_id = self.net["bert"].member_id
            all_sections = storefront_views.load_sections(tables, shop.context, operator_id, STOREFRONT_KEY)
            visible = storefront_views.serialize_sections(
                tables, shop.context, CatalogReader(tables, shop.context), operator_id, all_sections
            )
            return {section["name"]: [product["sku"] for product in section["articles"]] for section in visible}

        return shop.context.database.read(read)

    def place_order(
        self, name: str, *items: tuple[str, int], via: str = "bert", seller: str = "anna", **options: Any
    ) -> str:
        """Order products through a storefront and return the thread ID."""
        where = {"referrer": {"member": self.net[via].member_id, "storefront": STOREFRONT_KEY}}
        arguments = {"person": CUSTOMER, "agreed": {"max_minor": 100_000, "currency": "EUR"}} | options
        lines = [list(item) for item in items or (("flour", 4),)]
        result = self.post.execute(
            name,
            order_operations.buy_from_member,
            member=self.get_member_id(seller),
            items=lines,
            where=where,
            **arguments,
        )
        return str(result["thread"])

    def fulfill_order(self, order: str) -> None:
        """Have anna ship and complete an order."""
        self.post.execute("anna", order_operations.submit_order_event, order=order, action="shipment", data={})
        self.post.execute("anna", order_operations.submit_order_event, order=order, action="complete", data={})


def create_environment(folder: Path) -> StorefrontEnvironment:
    """Create the co-op, stock anna's products and open bert's storefront."""
    net = InMemoryCoop(folder)
    net.create_coop("anna", "bert", "cleo")
    post = FakeTransport(net)
    post.publish_contacts()
    for sku, listing in (("flour", FLOUR | {"category": ["Food", "Flour"]}), ("salt", SALT)):
        net.run_operation("anna", rpc(AddListing), sku=sku, listing=listing, quantity_milli=50_000)
    net.run_operation(
        "anna", shipping_operations.set_shipping_method, way="parcel", data={"fee_minor": 500, "currency": "EUR"}
    )
    net.run_operation(
        "bert",
        lambda tables, core: storefront_operations.set_storefront(tables, core, name="Corner", text="For bakers."),
    )
    net.run_operation(
        "bert",
        lambda tables, core: sections.set_section(
            tables, core, front=STOREFRONT_KEY, name=SECTION_NAME, text="We bake."
        ),
    )
    return StorefrontEnvironment(net, post)
