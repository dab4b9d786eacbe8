"""Standing orders: a checkout that the buyer's node repeats every few weeks, for a consumer, a company or its member.

Sellers see ordinary orders. The total that the buyer last agreed to is each order's price limit, so a higher price
always waits for consent.
"""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Standing orders"),
    description=Message("Repeat a purchase every few weeks."),
    requires=["companies"],
    operations={"operations": ["standing_order"], "subscribers": ["subscriber"]},
    commands={"standing-order": Command("cli:standing_order", "Buying", "Repeat a purchase every few weeks.")},
    jobs={"service": ["standing_order"]},
    admin_routes={"admin": ["/admin/standing-orders", "/admin/subscribers"]},
    menu=[
        MenuEntry("purchasing", Message("Standing orders"), "/admin/standing-orders", "purchasing:read"),
        MenuEntry("orders", Message("Subscribers"), "/admin/subscribers", "orders:read"),
    ],
    providers={
        "notification": {"standing_order": "emails:build_notification"},
        "checkout": {"repeat": "checkout:RepeatField"},
        "company_archive": {"standing_orders": "transfer:ARCHIVE_SECTION"},
        "service": {"standing_orders": "service:StandingOrderService"},
    },
    hooks={
        "hooks": [
            "export_personal_data",
            "erase_personal_data",
            "list_retained_records",
            "list_obligations",
            "list_tasks",
        ],
        "service": ["purchase_declined"],
        "privacy": ["build_privacy_fact"],
    },
    routes={"account_pages": ["/account/standing-orders"]},
    panels=["checkout_actions", "checkout_status", "company_purchase"],
    entry_panels=[
        "account_tabs",
        "checkout_actions",
        "checkout_options",
        "checkout_review",
        "company_tabs",
        "repeat_links",
    ],
)
