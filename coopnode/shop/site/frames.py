"""Shows the pages of a purchase under the name and look of the shop that referred the buyer."""

from __future__ import annotations

import re

from aiohttp import web
from msgspec import Struct

from coopnode.node.server.headers import DOMAIN_STOREFRONT_KEY
from coopnode.node.state.context import NodeContext
from coopnode.shop.cart.models import StorefrontReferral, parse_referral
from coopnode.shop.site.redirects import add_via

_FRAMED_PATH = re.compile(
    "/(?:listing|cart|order|account|withdraw|report|(?:members/[^/]+/)?(?:imprint|terms|privacy|withdrawal))(?:[/?#]|$)"
)
"""The pages of a purchase. No member's name and look may appear around the co-op's own pages or the admin."""
_LOCAL_LINK = re.compile(r'(\s(?:href|action|formaction)=")(/(?!/)[^"]*)')
"""All text from users is escaped, so this matches only the markup of our own templates."""


class PageFrame(Struct, frozen=True):
    """The shop around a page."""

    referral: StorefrontReferral
    name: str
    member_name: str
    path: str
    """Its first page on any member's site."""
    color: str
    """Six hex digits, or empty."""
    logo_url: str
    """Empty if it has no logo."""
    is_own_domain: bool

    @property
    def home(self) -> str:
        """The path of the storefront's first page."""
        return "/" if self.is_own_domain else self.path

    def rewrite_links(self, html: str) -> str:
        """Make a page's links and forms stay in the storefront."""

        def rewrite(match: re.Match[str]) -> str:
            url = match[2]
            if url in ("/", "/?q="):
                url = self.home
            elif _FRAMED_PATH.match(url):
                url = re.sub("&(?=via=)", "&amp;", add_via(url, str(self.referral)))
            return match[1] + url

        return html if self.is_own_domain else _LOCAL_LINK.sub(rewrite, html)


def get_referral(request: web.Request, context: NodeContext) -> StorefrontReferral | None:
    """Return the storefront that the request's domain or its `via` parameter names."""
    if key := request.get(DOMAIN_STOREFRONT_KEY):
        return StorefrontReferral(context.member_id, key)
    return parse_referral(request.query.get("via", "")) if _FRAMED_PATH.match(request.path) else None
