"""What the demo's shops do together. Each function returns the address at which a visitor can see its result."""

from __future__ import annotations

from coopnode.demo.processes import DemoNode
from coopnode.modules.goal_rooms.endpoints import ROOM_OPEN
from coopnode.modules.goal_rooms.schemas import OpenRoomRequest
from coopnode.modules.group_buys.rpc_schemas import CreateGroupBuy, GroupBuyProductDraft
from coopnode.modules.guides.brands.rpc_schemas import GrantBrandLicense, SetBrand
from coopnode.node.inventory.rpc_schemas import ListInventory

BRAND_NAME = "Valley Grown"
GROUP_BUY_TITLE = "Supplies for our market stalls"
ROOM_TITLE = "A vegetable garden for the school"


def create_brand(steward: DemoNode, *producers: DemoNode) -> str:
    """Create the co-op's brand and license it to the producers."""
    brand = steward.execute(SetBrand(BRAND_NAME, "Grown, milled or baked here in the valley."))
    for producer in producers:
        steward.execute(GrantBrandLicense(BRAND_NAME, producer.member))
    return f"{steward.url}/brands/{brand.key}"


def open_goal_room(host: DemoNode, *other_sellers: DemoNode) -> str:
    """Let a guest invite sellers to work toward a goal."""
    request = OpenRoomRequest(
        name="Nora Frei",
        title=ROOM_TITLE,
        invite=tuple(node.member for node in (host, *other_sellers)),
        template="purchase",
        goal={"goal": "Every class harvests from its own raised bed.", "budget": f"900 {host.country.currency}"},
    )
    return f"{host.url}/room/{host.post(ROOM_OPEN, request).access_token}"


def start_group_buy(organizer: DemoNode, supplier: DemoNode) -> str:
    """Invite the members to order a supplier's best-stocked product together."""
    sku = supplier.execute(ListInventory(limit=1, sort="-stock")).listings[0].sku
    product = GroupBuyProductDraft(sku, min_quantity=10, organizer_pieces=4)
    organizer.execute(CreateGroupBuy(supplier.member, (product,), GROUP_BUY_TITLE))
    return f"{organizer.url}/admin/group-buys"
