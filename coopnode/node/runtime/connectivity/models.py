"""The connectivity report: who can reach this node, whom it is connected to, and what the operator should do."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.node.catalog.rpc_schemas import NamedMember
from coopnode.node.runtime.https.models import CertificateStatus

Severity = Literal["ok", "note", "error"]
Topic = Literal["members", "peer_access", "buyer_access", "certificate", "relay"]
ConnectionState = Literal["alone", "connecting", "connected", "cut_off", "stopped"]
"""`alone` means that there is nobody to connect to: the node is the co-op's only member, or not a member."""
PeerAccessState = Literal["direct", "local", "relayed", "hosted", "unreachable", "unknown"]
"""`local` means directly, but only from this machine or its local network."""
BuyerAccessState = Literal["https", "http", "local", "other_sites"]
"""Whether the node's own site is public, with or without HTTPS. If not, buyers use the other members' sites."""
LIMITED_STATES = frozenset({"local", "unreachable", "other_sites"})
"""The states of peer and buyer access in which the node cannot be reached from the internet."""


class ConnectivityFinding(Struct, frozen=True):
    """One statement about the node's connectivity."""

    topic: Topic
    code: str
    """A stable identifier within the topic, such as `cut_off`."""
    severity: Severity
    text: Message
    advice: Message | None = None
    """What the operator should do."""


class MemberConnections(Struct, frozen=True):
    """The node's connections to the other members."""

    state: ConnectionState
    connected: list[NamedMember]
    other_members: int
    cut_off_since_ms: int | None
    """When the last connection ended. A stopped node reports this if it was cut off when it stopped."""
    tried_urls: list[str] = []
    """While it is cut off, the other members' addresses that the node keeps dialing."""


class AddressChange(Struct, frozen=True):
    """The node's new address, while some members have not connected since it changed."""

    link: str
    """What to send to them, for `coopnode coop join`. It admits nobody."""
    members: list[NamedMember]


class ReachableMembers(Struct, frozen=True):
    """The members, including this one, that advertise a direct address. All others depend on them."""

    count: int
    """Excludes those that are not answering."""
    only_member: NamedMember | None
    """Set if *count* is 1."""
    not_answering: list[NamedMember]
    """Known only in a full mesh, where the node tries to connect to every member."""


class RelayRefusal(Struct, frozen=True):
    """A member whose node declined to relay for this one."""

    member: NamedMember
    reason: str
    """A `ReservationStatus` value."""


class PeerAccess(Struct, frozen=True):
    """How other members' nodes can connect to this one."""

    state: PeerAccessState
    urls: list[str] = []
    """The direct URLs that the node advertises, or that of its host."""
    port_mapping: str | None = None
    """PCP, NAT-PMP or UPnP while the router forwards a port at the node's request."""
    relays: list[NamedMember] = []
    relay_refusals: list[RelayRefusal] = []
    is_public_url_broken: bool = False
    """Whether other members have tried the configured `public_url` in vain."""
    problem: Message | None = None
    """Why there is no direct access, and what to do about it."""


class BuyerAccess(Struct, frozen=True):
    """How buyers can reach this member's shop."""

    state: BuyerAccessState
    url: str | None = None


class RelayUsage(Struct, frozen=True):
    """What this node relays for other members."""

    is_enabled: bool
    members: list[NamedMember]
    circuits: int
    bytes_this_month: int
    max_bytes_per_month: int


class ConnectivityReport(Struct, frozen=True):
    """A node's connectivity. The optional parts are None while the node is stopped."""

    members: MemberConnections
    findings: list[ConnectivityFinding]
    """The other fields in plain words."""
    reachable_members: ReachableMembers | None = None
    peer_access: PeerAccess | None = None
    buyer_access: BuyerAccess | None = None
    certificate: CertificateStatus | None = None
    relay: RelayUsage | None = None
    address_change: AddressChange | None = None
    """Also known while the node is stopped."""
