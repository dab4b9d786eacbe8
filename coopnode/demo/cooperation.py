"""What the demo's shops do together."""

from __future__ import annotations

import time
from datetime import UTC, datetime, timedelta

from coopnode.demo.processes import DemoNode
from coopnode.modules.goal_rooms.endpoints import ROOM_OPEN
from coopnode.modules.goal_rooms.schemas import OpenRoomRequest
from coopnode.modules.group_buys.rpc_schemas import CreateGroupBuy, GroupBuyProductDraft
from coopnode.modules.guides.brands.rpc_schemas import GrantBrandLicense, SetBrand
from coopnode.modules.marketing.campaigns.rpc_schemas import AddCampaign, JoinCampaign
from coopnode.node.inventory.rpc_schemas import ListInventory

BRAND_NAME = "Valley Grown"
CAMPAIGN_TITLE = "Valley Weeks"
GROUP_BUY_TITLE = "Supplies for our market stalls"
ROOM_TITLE = "A vegetable garden for the school"


def create_brand(steward: DemoNode, *producers: DemoNode) -> str:
    """Create the co-op's brand and license it to the producers. Return the address of its page."""
    brand = steward.execute(SetBrand(BRAND_NAME, "Grown, milled or baked here in the valley."))
    for producer in producers:
        steward.execute(GrantBrandLicense(BRAND_NAME, producer.member))
    return f"{steward.url}/brands/{brand.key}"


def start_campaign(organizer: DemoNode) -> str:
    """Start a joint campaign. Return the address of its page."""
    last_day = datetime.fromtimestamp(time.time(), UTC).date() + timedelta(days=14)
    request = AddCampaign(CAMPAIGN_TITLE, str(last_day), text="One code for 10% off our favorites in all five shops.")
    return organizer.url + organizer.execute(request).path


def join_campaign(node: DemoNode) -> None:
    """Offer a shop's best-stocked products in the campaign, which its node must have received."""
    products = node.execute(ListInventory(limit=4, sort="-stock")).listings
    node.execute(JoinCampaign(CAMPAIGN_TITLE, tuple(product.sku for product in products), percent="10"))


def open_goal_room(host: DemoNode, *other_sellers: DemoNode) -> str:
    """Let a guest invite sellers to work toward a goal. Return the guest's link."""
    request = OpenRoomRequest(
        name="Nora Frei",
        title=ROOM_TITLE,
        invite=tuple(node.member for node in (host, *other_sellers)),
        template="purchase",
        goal={"goal": "Every class harvests from its own raised bed.", "budget": f"900 {host.country.currency}"},
    )
    return f"{host.url}/room/{host.post(ROOM_OPEN, request).access_token}"


def start_group_buy(organizer: DemoNode, supplier: DemoNode) -> str:
    """Invite the members to order a supplier's best-stocked product together. Return where to see it."""
    sku = supplier.execute(ListInventory(limit=1, sort="-stock")).listings[0].sku
    product = GroupBuyProductDraft(sku, min_quantity=10, organizer_pieces=4)
    organizer.execute(CreateGroupBuy(supplier.member, (product,), GROUP_BUY_TITLE))
    return f"{organizer.url}/admin/group-buys"
