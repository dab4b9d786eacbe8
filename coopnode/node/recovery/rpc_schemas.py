"""The request and result of a node's diagnosis."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest

AccidentCode = Literal[
    "no_shop",
    "unreadable_keys",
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
