"""Shows the pages of a purchase under the name and look of the storefront that the buyer came through."""

from __future__ import annotations

import re
from dataclasses import dataclass

from aiohttp import web

from coopnode.catalog.queries import CatalogReader
from coopnode.common.errors import NotFoundError
from coopnode.core.context import NodeContext
from coopnode.modules.storefronts import views
from coopnode.modules.storefronts.schemas import StorefrontSchema
from coopnode.sales.cart.models import StorefrontReferral, parse_referral
from coopnode.storage import Transaction
from coopnode.web.middleware.redirects import add_via
from coopnode.web.rendering.headers import DOMAIN_STOREFRONT_KEY

_FRAMED_PATH = re.compile(
    "/(?:listing|cart|order|account|withdraw|report|(?:members/[^/]+/)?(?:imprint|terms|privacy|withdrawal))(?:[/?#]|$)"
)
"""The pages of a purchase. No member's name and look may appear around the co-op's own pages or the admin."""
_LOCAL_LINK = re.compile(r'(\s(?:href|action|formaction)=")(/(?!/)[^"]*)')
"""All text from users is escaped, so this matches only the markup of our own templates."""


@dataclass(frozen=True, slots=True)
class StorefrontFrame:
    """The storefront around a page."""

    storefront: StorefrontSchema
    member_name: str
    is_own_domain: bool

    @property
    def home(self) -> str:
        """The path of the storefront's first page."""
        return "/" if self.is_own_domain else self.storefront.path

    @property
    def via(self) -> str:
        """The value of the `via` parameter."""
        return f"{self.storefront.member}:{self.storefront.key}"

    def rewrite_links(self, html: str) -> str:
        """Make a page's links and forms stay in the storefront."""

        def rewrite(match: re.Match[str]) -> str:
            url = match[2]
            if url in ("/", "/?q="):
                url = self.home
            elif _FRAMED_PATH.match(url):
                url = re.sub("&(?=via=)", "&amp;", add_via(url, self.via))
            return match[1] + url

        return html if self.is_own_domain else _LOCAL_LINK.sub(rewrite, html)


def get_referral(request: web.Request, context: NodeContext) -> StorefrontReferral | None:
    """Return the storefront that the request's domain or its `via` parameter names."""
    if key := request.get(DOMAIN_STOREFRONT_KEY):
        return StorefrontReferral(context.member_id, key)
    return parse_referral(request.query.get("via", "")) if _FRAMED_PATH.match(request.path) else None


def load_frame(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, request: web.Request, referral: StorefrontReferral
) -> StorefrontFrame | None:
    """Return a storefront's frame, or None if it is gone, since a broken link must not block a sale."""
    try:
        storefront = views.get_storefront(tx, context, referral.member_id, referral.storefront)
    except NotFoundError:
        return None
    is_own_domain = referral == StorefrontReferral(context.member_id, request.get(DOMAIN_STOREFRONT_KEY, ""))
    return StorefrontFrame(storefront, catalog.get_member_name(referral.member_id), is_own_domain)
