"""A live Data Food Consortium (DFC) catalog, which hubs on Open Food Network (OFN) import and keep in sync."""

from coopnode.common.features import MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Food hubs"),
    description=Message("Let hubs on Open Food Network follow your products, prices and stock (DFC)."),
    is_opt_in=True,
    routes={"api": ["/api/dfc/"]},
    admin_routes={"admin": ["/admin/food-hubs"]},
    menu=[MenuEntry("products", Message("Food hubs"), "/admin/food-hubs", "products:read")],
)
