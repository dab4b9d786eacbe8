"""Payment providers: the modules that create payment links for sales, and record and refund their payments."""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from coopnode.common.features import Providers
from coopnode.common.i18n import Message
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import PaymentKind
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.payments.rpc_schemas import PaymentMethodSettings, StripeOrderStatus
from coopnode.shop.payments.status import CHECK, DOOR, get_payment_kind, is_test_page, list_payment_links

RETURN_PATH = "/order/return"
"""Where buyers come back from the provider's page."""


class PaymentProvider(Struct, frozen=True):
    """The seller's account with a provider. These functions only queue work, and never use the network."""

    save_credentials: Callable[[MessageBox, str, str], None]
    """Takes the API key and the webhook's secret. Raises InvalidInputError."""
    delete_unused_credentials: Callable[[Transaction], None]
    is_in_test_mode: Callable[[Transaction, NodeContext], bool]
    get_webhook_path: Callable[[Transaction], str]
    """Empty without credentials."""
    list_problems: Callable[[Transaction], list[tuple[bytes, Message]]]
    """By order ID, newest first."""
    watch_order: Callable[[MessageBox, bytes, OrderState], None]
    """Called whenever one of its sales has changed."""
    build_status: Callable[[Transaction, bytes, OrderState], StripeOrderStatus]
    request_refund: Callable[[MessageBox, bytes, int], None]
    """Takes the amount in minor units."""


PROVIDERS = Providers[PaymentProvider]("payment_provider")
"""Creates payment links, and records and refunds their payments. By `PaymentKind`."""


def list_payment_kinds() -> list[str]:
    """Return the kinds of payment methods that this node can offer."""
    return [
        *(kind.value for kind in PaymentKind if kind is not PaymentKind.STRIPE),
        CHECK,
        DOOR,
        *PROVIDERS.list_names(),
    ]


def is_test_method(tx: Transaction, context: NodeContext, method: PaymentMethodSettings) -> bool:
    """Return whether a payment method is in its provider's test mode, and so takes no real money."""
    provider = PROVIDERS.find(method.kind)
    return is_test_page(method.url) if provider is None else provider.is_in_test_mode(tx, context)


def find_order_provider(order: OrderState) -> PaymentProvider | None:
    """Return the provider of a sale that has or needs a payment link. Without one, it stays unpaid."""
    has_provider = get_payment_kind(order) is PaymentKind.STRIPE or list_payment_links(order)
    return PROVIDERS.find(PaymentKind.STRIPE) if has_provider else None
