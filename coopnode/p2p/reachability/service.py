"""Decides which URLs this node advertises, and whether other members can connect to it."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from coopnode.common.i18n import Message
from coopnode.core.context import NodeContext
from coopnode.p2p.address_policy import AddressKind, classify_url, filter_advertised_urls
from coopnode.p2p.reachability.status import ReachabilityStatus


class ReachabilityHost(Protocol):
    """Node services that the reachability service needs."""

    @property
    def context(self) -> NodeContext:
        """The node context."""

    @property
    def url(self) -> str:
        """The URL of the node's HTTP server."""


class ReachabilityService:
    """Owns the list of advertised URLs."""

    def __init__(self, host: ReachabilityHost) -> None:
        self._host = host
        self.invitation_urls: Sequence[str] = ()
        """The URLs in the invitation that this node joined with."""

    @property
    def own_url(self) -> str:
        """The URL that tells the address policy what kind of network this node is on."""
        config = self._host.context.config
        return (not config.hosting_url and config.public_url) or self._host.url

    @property
    def advertised_urls(self) -> list[str]:
        """The URLs for this node's contact statement; empty if it only dials out."""
        if self._host.context.config.hosting_url or classify_url(self.own_url) is AddressKind.UNSPECIFIED:
            return []
        return filter_advertised_urls([self.own_url], self.invitation_urls)

    @property
    def is_reachable(self) -> bool | None:
        """Whether other members can connect to this node without a relay; None if that is not known yet."""
        return self.status.is_reachable

    @property
    def accepts_connections(self) -> bool:
        """Whether the node advertises a URL that is not known to be unreachable. Otherwise it needs a circuit relay."""
        return bool(self.advertised_urls) and self.is_reachable is not False

    @property
    def status(self) -> ReachabilityStatus:
        """The current state, for display."""
        urls = tuple(self.advertised_urls)
        if not urls:
            return ReachabilityStatus(False, problem=Message("This node has no public address."))
        is_local = classify_url(urls[0]) is not AddressKind.PUBLIC
        return ReachabilityStatus(True, urls, is_local)

    async def get_invitation_urls(self) -> list[str]:
        """Return the URLs at which a new member should contact this node."""
        is_usable = (
            not self._host.context.config.hosting_url and classify_url(self.own_url) is not AddressKind.UNSPECIFIED
        )
        return [self.own_url] if is_usable else []
