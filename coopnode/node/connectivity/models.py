"""The connectivity report: who can reach this node, whom it is connected to, and what the operator should do."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from coopnode.catalog.rpc_schemas import NamedMember
from coopnode.common.i18n import Message

Severity = Literal["ok", "note", "error"]
ConnectionState = Literal["alone", "connecting", "connected", "cut_off", "stopped"]
"""`alone` means that there is nobody to connect to: the node is the co-op's only member, or not a member."""


class ConnectivityFinding(Struct, frozen=True):
    """One statement about the node's connectivity."""

    code: str
    """A stable identifier, such as `cut_off`."""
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


class ConnectivityReport(Struct, frozen=True):
    """A node's connectivity."""

    members: MemberConnections
    findings: list[ConnectivityFinding]
    """The facts above in plain words."""
