"""The hooks through which modules take part in public pages, apart from panels."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from aiohttp import web

from coopnode.common.features import Providers
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.shop.cart.models import StorefrontReferral
from coopnode.shop.site.frames import PageFrame
from coopnode.shop.site.panels import PanelPage

HOME_PAGES = Providers[Callable[[NodeRuntime, web.Request], Awaitable[web.Response]]]("home_page")
"""What `/` shows on a further domain. The middleware that serves the domain names one in `HOME_PAGE_KEY`."""


@Hook
def page_frame(tx: Transaction, page: PanelPage, referral: StorefrontReferral) -> PageFrame | None:
    """Return the look of the shop that referred the buyer, or None if it is gone: that must not block a sale."""


@Hook
def find_subscription_page(tx: Transaction, context: NodeContext, subscription_id: bytes, tag: str) -> str | None:
    """Return the private path to which a guest is sent after confirming their address by a link with this *tag*."""
