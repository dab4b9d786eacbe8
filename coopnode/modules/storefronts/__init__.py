"""Storefronts: curated shops with a member's own listings and others' listings under license.

Prices and stock always come from the sellers' current records. Commissions are computed with the orders.
"""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Storefronts"),
    description=Message("Present other members' products and earn a commission."),
    requires=["bills"],
    operations={
        "licenses": ["storefront"],
        "operations": ["storefront"],
        "sections": ["storefront"],
        "embeds": ["storefront"],
        "earnings": ["storefront"],
    },
    commands={
        "storefront": Command(
            "cli:storefront", "Selling", "Curate storefronts and earn commission on others' products."
        )
    },
    messages={"handlers": ["commission", "commission_dispute", "license"]},
    admin_routes={"admin": ["/admin/storefront"]},
    menu=[MenuEntry("products", Message("Storefronts"), "/admin/storefronts", "marketing:read")],
    collections=["storefront"],
    providers={
        "home_page": {"storefront": "pages:show_storefront"},
        "notification": {"license": "emails:build_notification"},
        "service": {"storefronts": "service:StorefrontTraffic"},
    },
    routes={"pages": ["/shop/"], "images": ["/shop/*/*/"], "api": ["/api/v1/storefronts/"]},
    hooks={
        "hooks": ["order_changed", "advance_order", "list_obligations", "list_tasks"],
        "frame": ["page_frame"],
        "earnings": ["sum_commissions"],
    },
    order_fields=["commission"],
    panels=["cart_notices", "member_details", "member_sections"],
    entry_panels=["offer_actions", "order_referral", "profile"],
    policy_prefixes=(b"license/",),
    public_api=["endpoints"],
)
