"""The requests and results of a node's diagnosis, and of the review of its destinations."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest

AccidentCode = Literal[
    "no_shop",
    "unreadable_keys",
    "full_disk",
    "damaged_data",
    "restored_elsewhere",
    "stolen_keys",
    "key_awaits_vote",
    "duplicate_node",
    "outdated_copy",
    "conflicting_orders",
    "wrong_clock",
    "future_minutes",
    "other_minutes",
    "cut_off",
    "unconfirmed_destinations",
]


class NodeAccident(Struct, frozen=True):
    """Something that has happened to this node and needs its operator."""

    code: AccidentCode
    text: Message
    """What has happened, in one sentence."""
    advice: Message
    """What to do about it, in one sentence."""


class NodeDiagnosis(Struct, frozen=True):
    """The accidents that a node shows signs of, in the order in which to deal with them."""

    accidents: list[NodeAccident]
    repairs: list[str] = []
    """What `coopnode recover` has just done."""


class DiagnoseNode(RpcRequest[NodeDiagnosis], tag="recover"):
    """Find out what has happened to this node."""

    permission = Permission.SETTINGS_READ


class DestinationView(Struct, frozen=True):
    """An address, account or credential that is paused since a recovery."""

    id: str
    """Changes with the address and with each recovery."""
    label: Message
    detail: str


class DestinationList(Struct, frozen=True):
    """What awaits the owner's confirmation."""

    destinations: list[DestinationView]


class ListDestinations(RpcRequest[DestinationList], tag="destination.list"):
    """List the addresses, accounts and logins that are paused since a recovery."""

    permission = Permission.SECURITY_WRITE


class ConfirmDestinations(RpcRequest[DestinationList], tag="destination.confirm"):
    """Keep or remove paused addresses, accounts and logins, by their IDs.

    It needs no fresh authentication: the user's password is paused too, and every session is newer than the recovery.
    """

    permission = Permission.SECURITY_WRITE
    keep: list[str]
    remove: list[str]
