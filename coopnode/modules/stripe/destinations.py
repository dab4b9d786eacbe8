"""The Stripe account, which a recovery pauses. Buyers get their payment links once it is confirmed.

See `node.state.destinations`.
"""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import Message
from coopnode.modules.stripe import service
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import PaymentKind
from coopnode.shop.payments import methods, status
from coopnode.shop.payments.destinations import warn_buyers

_SHOWN_CHARS = 4
"""Stripe's dashboard lists each key by its prefix and its last four characters."""


def is_account_paused(tx: Transaction, _context: NodeContext, _destination: str) -> bool:
    """Return whether the stored credentials await confirmation."""
    return destinations.is_paused(tx, _get_key(tx))


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield the API key, which decides whose account buyers pay."""
    credentials = None if shop.keys is None else service.decrypt_credentials(tx, shop.keys)
    api_key = "" if credentials is None else credentials.api_key
    detail = api_key and f"{api_key[: len('rk_live_')]}…{api_key[-_SHOWN_CHARS:]}"
    yield Destination(_get_key(tx), Message("Stripe API key"), detail, _remove)


def _get_key(tx: Transaction) -> DestinationKey:
    return DestinationKey("stripe", (tx.meta.get(service.CREDENTIALS_KEY) or b"").hex())


def _remove(tx: Transaction, context: NodeContext) -> None:
    tx.meta.set(service.CREDENTIALS_KEY, None)
    methods.remove_payment_methods(tx, context, lambda method: method.kind == PaymentKind.STRIPE)
    warn_buyers(tx, context, lambda order: bool(status.list_payment_links(order)))
