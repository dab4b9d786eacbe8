"""Payment methods and payment status.

Money moves from the buyer to the seller or their collector. The node only records it, as signed order events.
"""

from coopnode.common.features import Command, Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    operations={"operations": ["payment"]},
    commands={"payment": Command("cli:payment", "Selling", "Manage payment methods and refund card payments.")},
    admin_routes={"admin": ["/admin/payments"]},
    hooks={"recovery": ["adopt_private_state", "check_recovery"], "destinations": ["list_destinations"]},
    slots={
        "payment_settings": "The page of payment methods, for staff with `payments:read`.",
        "payment_provider_fields": "The form for a payment method, for staff with `bank_details:write`.",
    },
    menu=[MenuEntry("payments", Message("Payments"), "/admin/payments", "payments:read", position=10)],
)
