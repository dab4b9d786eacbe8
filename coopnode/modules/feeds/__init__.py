"""Inventory feeds: keep the member's catalog in sync with an external system.

A feed's source is a file, a directory, a URL or the API of a web shop, which is read through a connector. A run is one
sync of a feed. Only changes are published, and destructive changes need the seller's confirmation.
"""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Feeds"),
    description=Message("Keep your products in sync with a file, a URL or your web shop."),
    is_opt_in=True,
    operations={"operations": ["feed"]},
    commands={"feed": Command("cli:feed", "Selling", "Sync your products from a file, URL or web shop.")},
    jobs={"jobs": ["stock_writeback"]},
    admin_routes={"admin": ["/admin/feeds"]},
    menu=[MenuEntry("products", Message("Feeds"), "/admin/feeds", "products:write")],
    routes={"api": ["/webhooks/"]},
    hooks={
        "hooks": [
            "deduct_unreported_sales",
            "find_stock_source",
            "list_obligations",
            "list_tasks",
            "list_warnings",
            "stock_changed_here",
        ],
        "destinations": ["list_destinations"],
    },
    providers={"service": {"feeds": "service:FeedService"}},
)
