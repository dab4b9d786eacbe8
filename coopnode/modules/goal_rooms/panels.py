"""What goal rooms add to other pages."""

from __future__ import annotations

from coopnode.common.schemas import Json
from coopnode.modules.goal_rooms import guests, operations, testimonial_operations
from coopnode.modules.goal_rooms.rpc_schemas import ListRooms, ListTestimonials
from coopnode.shop.site.panels import PanelPage


def dashboard_cards(page: PanelPage) -> Json:
    """Return the rooms that have news or wait for this member."""
    rooms = operations.list_rooms(page.tx, page.node.context, ListRooms()).rooms
    return {"rooms": [room for room in rooms if room.pending_actions or room.unread]}


def profile(page: PanelPage) -> Json:
    """Return the testimonials about this member."""
    return {"received": testimonial_operations.list_testimonials(page.tx, page.node.context, ListTestimonials())}


def account_overview(page: PanelPage) -> Json:
    """Return the signed-in buyer's rooms."""
    return {"rooms": guests.list_own_rooms(page.tx, page.node.context, page.values["buyer"].email)}
