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
    hooks={"hooks": ["list_obligations"], "destinations": ["list_destinations"]},
    providers={"payment_provider": {"stripe": "service:PROVIDER"}},
    entry_panels=["card_refund", "payment_provider_fields"],
    subcommands={"payment refund": "cli:refund_card_payment"},
)
