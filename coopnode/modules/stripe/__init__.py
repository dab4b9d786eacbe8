"""Accept cards and wallets through your own Stripe account."""

from coopnode.common.features import Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    title=Message("Card payments"),
    description=Message(
        "Accept cards and wallets through your own Stripe account. Set it up under Settings, Payments."
    ),
    is_opt_in=True,
    jobs={"jobs": ["stripe"]},
    routes={"api": ["/webhooks/stripe"]},
    hooks={"hooks": ["list_obligations"]},
    providers={
        "destinations": {"stripe": "destinations:list_destinations"},
        "payment_provider": {"stripe": "service:PROVIDER"},
        "payment_command": {"refund": "cli:refund_card_payment"},
    },
    entry_panels=["card_refund", "payment_provider_fields"],
)
