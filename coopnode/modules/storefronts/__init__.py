"""Storefronts: curated shops with a member's own listings and others' listings under license.

Prices and stock always come from the sellers' current records. Commissions are computed with the orders.
"""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Storefronts"),
    description=Message("Present other members' products and earn a commission."),
    operations={
        "licenses": ["storefront"],
        "operations": ["storefront"],
        "sections": ["storefront"],
        "earnings": ["storefront"],
    },
    commands={
        "storefront": Command(
            "cli:storefront", "Selling", "Curate storefronts and earn commission on others' products."
        )
    },
    messages={"commissions": ["commission"], "licenses": ["license"]},
    admin_routes={"admin": ["/admin/storefront", "/admin/storefronts"]},
    menu=[MenuEntry("products", Message("Storefronts"), "/admin/storefronts", "marketing:read")],
    collections=["storefront"],
    providers={
        "api_endpoints": {"storefronts": "endpoints:ENDPOINTS"},
        "notification": {"license": "emails:build_notification"},
        "service": {"storefronts": "middleware:StorefrontTraffic"},
    },
)
