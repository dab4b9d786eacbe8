"""One payment for a cart: a member collects for the sellers who have licensed them.

See protocol/spec/collecting.md, and `shop.payments.joint` for how a joint payment is kept.
"""

from coopnode.common.features import MenuEntry, Module
from coopnode.common.i18n import Message

NOBODY_COLLECTS = Message("You can no longer pay in person. Contact this shop to arrange the payment.")
NOT_PLACED = Message("This order was not confirmed in time. You get back whatever you have paid for it.")

MODULE = Module(
    __name__,
    title=Message("Joint payments"),
    description=Message("Let buyers pay one shop for a cart from several. Set it up under Settings, Payments."),
    operations={"operations": ["joint_payment"]},
    subcommands={"payment joint": "cli:joint"},
    admin_routes={"admin": ["/admin/payments/joint"]},
    menu=[MenuEntry("finance", Message("Joint payments"), "/admin/payments/joint", "payments:read")],
    hooks={
        "checkout": ["offer_joint_payment", "start_joint_payment"],
        "collector": ["advance_joint_payment", "advance_order"],
        "seller": ["quote_collection", "require_funds", "take_over_sale"],
        "books": ["list_ledger_entries", "order_changed"],
        "licenses": ["list_destinations"],
        "hooks": ["list_obligations", "list_retained_records", "list_tasks"],
    },
    order_fields=["buyer:joint_payment", "seller:collected"],
    order_texts=[NOBODY_COLLECTS, NOT_PLACED],
    panels=["order_payment"],
    entry_panels=["payment_settings"],
    collections=["collecting"],
)
