"""What a node knows about its own reachability."""

from __future__ import annotations

from enum import StrEnum

from msgspec import Struct

from coopnode.common.i18n import Message


class MappingProtocol(StrEnum):
    """A protocol for asking a router to forward a port."""

    PCP = "PCP"
    NAT_PMP = "NAT-PMP"
    UPNP = "UPnP"


class ReachabilityStatus(Struct, frozen=True):
    """A snapshot of whether other members can connect to this node without a relay."""

    is_reachable: bool | None
    """None until another member has checked."""
    urls: tuple[str, ...] = ()
    """The URLs in this node's contact statement."""
    is_local: bool = False
    """Whether `urls` work only on this machine or its local network. Such URLs are never checked."""
    is_peer_only: bool = False
    """Whether other machines can reach only the peer endpoint, and not the shop or the admin pages."""
    mapping_protocol: MappingProtocol | None = None
    """Set while the router forwards a port to this node."""
    problem: Message | None = None
    """Why the node is not known to be reachable, and what the operator can do about it, in full sentences."""
