"""A co-op with data for every API endpoint: polls in every state, comments, listings, an order and a goal room."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

from coopnode.modules.goal_rooms.rpc_schemas import PerformRoomAction
from coopnode.modules.storefronts.rpc_schemas import AddSectionItem, SetSection, SetStorefront
from coopnode.node.catalog import testimonials
from coopnode.node.governance.rpc_schemas import CommentOnProposal
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.node.server.api.endpoints import ApiEndpoint
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import SubmitOrderAction
from tests.modules.goal_rooms.room_environment import create_guest_room
from tests.modules.goal_rooms.testimonial_builders import make_testimonial_record, sign_testimonial
from tests.support.members import InMemoryCoop
from tests.support.order_environment import INVOICE_SETTINGS
from tests.support.rpc import rpc
from tests.support.voting import cast_ballots, open_poll, run_poll
from tests.support.web_harness import MemberNode, RunningNode, listing_record, running_node, stock_record

MEMBER_NAMES = ("anna", "bert", "carl", "dora")
ORDER_TOKEN = "cart-of-a-guest-of-anna-AA"
"""Access token of a guest's order."""
FEE_EFFECT = {"kind": "set_by_median", "name": "fee_bp"}
ALL_LISTING_FIELDS = {
    "brand": "Forge",
    "text": "Steel",
    "category": ["Tools", "Hammers"],
    "attributes": {"color": "red"},
    "gtin": "4006381333931",
    "mpn": "F-1",
    "unit": "KGM",
    "pack_milli": 500,
    "min_quantity": 2,
    "weight_g": 500,
    "language": "en",
    "tags": ["steel"],
    "tax_bp": 1900,
    "tax_included": True,
    "url": "https://anna.example/h",
    "image_urls": ["https://anna.example/h.jpg"],
    "images": [b"\x07" * 32],
}


@dataclass(frozen=True)
class PopulatedCoop:
    """Anna's running node and the IDs of its sample data."""

    node: RunningNode
    poll: str
    closed_poll: str
    """ID of a poll that has been decided."""
    product: str
    """Product ID of the hammer."""
    room: str
    """Access token of a guest's goal room."""
    order: str
    """ID of the order under `ORDER_TOKEN`."""
    invoice: str
    """Number of its invoice."""

    def path_for(self, operation: ApiEndpoint[Any]) -> str:
        """Return a path for this endpoint that refers to existing data."""
        context = self.node.node.context
        member = context.member_id.hex()
        name = {"proof": "ordinary"}.get(operation.name, "fee_bp")
        path_params = {
            "member": member,
            "key": context.database.read(testimonials.list_published_testimonials, context, context.member_id)[
                0
            ].key.decode(),
            "sku": "H-1",
            "id": self.poll,
            "poll": self.closed_poll,
            "block": "0",
            "name": name,
            "kind": "charter",
            "product_id": self.product,
            "access_token": self.room if operation.name == "room" else ORDER_TOKEN,
            "storefront": "corner",
            "order": self.order,
            "number": self.invoice,
        }
        query = f"?member={member}&sku=H-1" if operation.name == "proved_listing" else ""
        return operation.openapi_path.format(**path_params) + query


@asynccontextmanager
async def populated_coop(net: InMemoryCoop) -> AsyncIterator[PopulatedCoop]:
    """Run one node of a four-member co-op filled with sample data."""
    net.create_coop(*MEMBER_NAMES)
    for name in MEMBER_NAMES:
        net.run_operation(name, lambda tx, context: context.publish_contact(tx, []))
    decided = run_poll(net, {"anna": 40, "bert": 60, "carl": 80}, title="Fee", effect=FEE_EFFECT, method="number")
    run_poll(net, {"anna": "no"}, title="Lost")
    hidden = open_poll(net, title="Hidden", hidden=True)
    cast_ballots(net, hidden, anna="yes")
    poll = open_poll(net, title="Van", window_ms=90_000)
    net.run_operation("bert", rpc(CommentOnProposal), proposal=poll, text="Who drives?")
    cast_ballots(net, poll, anna="yes", bert="no")
    async with running_node(MemberNode(net["anna"].context, net["anna"].lock)) as node:
        profile = {"name": "Anna Ltd", "country": "DE", "place": {"lat_e7": 1, "lon_e7": -2}, "languages": ["de"]}
        await node.perform(rpc(SetProfile), profile=profile)
        await node.publish(
            listing_record("H-1", "Hammer", price_minor=1250, currency="EUR", **ALL_LISTING_FIELDS),
            stock_record("H-1", updated_at_ms=1, quantity_milli=2500),
            *(listing_record(f"n{number}", f"Nail {number} mm") for number in range(30)),
        )
        await node.publish(
            make_testimonial_record(sign_testimonial(net, "bert", "anna", metrics=[["Screws", "kg", "1", "2", None]]))
        )
        await node.perform(rpc(SetStorefront), name="Corner", text="Well made", color="#123456", logo=bytes(32))
        await node.perform(rpc(SetSection), storefront="corner", name="Tools", text="For life")
        await node.perform(
            rpc(AddSectionItem), storefront="corner", section="Tools", member="anna", sku="H-1", note="Heavy"
        )
        share = SellerOrderDraft(node.node.context.member_id, (("H-1", 2),), PriceLimit(10_000, "EUR"))
        await node.perform(
            checkout.check_out, access_token=ORDER_TOKEN, drafts=[share], customer={"name": "Gil"}, destination={}
        )
        (order,) = (await node.json(f"/api/v1/orders/{ORDER_TOKEN}"))["orders"]
        await node.perform(rpc(SetInvoiceSettings), **INVOICE_SETTINGS)
        for action in ("accept", "invoice"):
            invoiced = await node.perform(rpc(SubmitOrderAction), order=order["id"], action=action, side="seller")
        invoice = invoiced["invoices"][0]["number"]
        (hammer,) = (await node.json("/api/v1/products?q=hammer"))["products"]
        yield PopulatedCoop(node, poll, decided, hammer["id"], await _open_room(node), order["id"], invoice)


async def _open_room(node: RunningNode) -> str:
    """Open a guest's goal room with one item of each kind and return its access token."""
    goal = {"goal": "Build a shed", "budget": "900 EUR", "metrics": ["Area [m2]: 0 -> 12 by 2031-06-30 (a rule)"]}
    request = {"name": "Gil", "title": "Shed", "invite": [], "goal": goal}
    opened = await node.perform(create_guest_room, **request)
    room = {"room": opened["room"], "seat": 1}
    for action, fields in (
        ("comment", {"text": "Hello"}),
        ("save_scenario", {"name": "Wood", "table": "planks = 20\ncost = planks * 9"}),
        ("choose_scenario", {"key": "Wood", "reason": "nicer"}),
        ("save_task", {"title": "Buy planks", "due": "2031-05-01", "assignee": "Gil"}),
        ("save_commitment", {"text": "Dry wood", "assignee": "Gil"}),
        ("answer_commitment", {"key": "Dry"}),
        ("add_reading", {"value": "4"}),
        ("close", {"result": "partly", "reason": "rain"}),
    ):
        await node.perform(rpc(PerformRoomAction), **room, action=action, data=fields)
    return str(opened["access_token"])
