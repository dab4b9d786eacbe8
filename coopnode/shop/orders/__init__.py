"""Orders on the seller's and the buyer's side: quotes, stock reservations and fulfillment."""

from coopnode.common.features import Command, Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    operations={
        "operations": ["order", "outbox"],
        "amendments.operations": ["order"],
        "staff_orders": ["order"],
        "batches.lists": ["order"],
        "batches.operations": ["order"],
        "empties": ["order"],
        "exports": ["order"],
        "saved_replies": ["saved_reply"],
    },
    commands={
        "order": Command("cli.order:order", "Selling", "Manage your sales and purchases."),
        "outbox": Command("cli.order:show_outbox", "Network", "Show undelivered messages, which are being retried."),
    },
    providers={
        "completions": {"order": "cli.completion:list_orders"},
        "live_details": {"orders": "cli.live_view:list_latest_sales"},
    },
    routes={"pages": ["/cart", "/order"]},
    admin_routes={
        "admin.order_batches": ["/admin/orders"],
        "admin.orders": ["/admin/orders"],
        "admin.sales": ["/admin/sales"],
    },
    admin_api=["rpc_schemas"],
    messages={"handlers": ["order"]},
    maintained_tables=[
        "messages",
        "orders",
        "deferred_orders",
        "offer_authors",
        "quote_reservations",
        "offers",
        "notifications",
        "treasury_sales",
        "large_carts",
        "buyer_users",
        "buyer_sessions",
        "buyer_sign_in_links",
        "email_reservations",
        "email_blocks",
    ],
    hooks={
        "node_hooks": ["count_sales", "find_order", "node_started", "sum_committed_stock"],
        "merging": ["merge_orders"],
        "repair": ["schedule_reprocessing"],
    },
    # Its paths are tried first, because other features add pages below them.
    priority=-1,
    slots={
        "card_refund": "A sale with a refundable card payment, for staff with `orders:read`.",
        "order_payment": "A sale's payment, for staff with `orders:read`.",
        "order_stops": "An order with pickup stops, for staff with `orders:read`.",
        "quote_request": "A sale that awaits a quote, for staff with `customer_prices:write`.",
        "order_referral": "An order's details, for staff with `orders:read`.",
        "order_exports": "The list of orders, for staff with `invoices:read`.",
        "repeat_links": "A past purchase, for its signed-in buyer or for staff with `purchasing:write`.",
        "checkout_status": "The order status page, for its buyer.",
        "checkout_actions": "The buttons of the order status page, for its buyer.",
    },
    menu=[
        MenuEntry("orders", Message("All orders"), "/admin/orders", "orders:read", position=10),
        MenuEntry("orders", Message("Customers"), "/admin/orders/customers", "orders:read", position=20),
        MenuEntry("orders", Message("Pick list"), "/admin/orders/pick-list", "orders:read", position=30),
        MenuEntry("shop", Message("Saved replies"), "/admin/orders/replies", "orders:read", position=35),
        MenuEntry("purchasing", Message("Purchases"), "/admin/orders?side=buyer", "purchasing:read", position=10),
    ],
)
