"""Explains a node's connectivity in plain words, with advice for every problem."""

from __future__ import annotations

from coopnode.common.i18n import Message
from coopnode.node.connectivity.models import ConnectivityFinding, MemberConnections


def describe_connections(members: MemberConnections) -> list[ConnectivityFinding]:
    """Describe the node's connections to the other members."""
    if members.cut_off_since_ms is not None:
        return [describe_cut_off(members.cut_off_since_ms, is_running=members.state != "stopped")]
    if members.state == "connecting":
        return [
            ConnectivityFinding("connecting", "note", Message("Not connected to any other member yet; still trying."))
        ]
    if members.state == "connected":
        text = Message(
            "Connected to {count} of {total} other members.", count=len(members.connected), total=members.other_members
        )
        return [ConnectivityFinding("connected", "ok", text)]
    return []


def describe_cut_off(since_ms: int, *, is_running: bool) -> ConnectivityFinding:
    """Describe a node that has had no connection to any member since `since_ms`."""
    text = Message(
        "This node has been cut off from the co-op since {time:datetime}. Stock changes and orders are not "
        "exchanged with "
        "other members.",
        time=since_ms,
    )
    advice = (
        Message(
            "Check this computer's internet connection. If it works, ask the other members whether their nodes are "
            "running: at least one must be reachable from the internet. The node keeps trying and then catches up."
        )
        if is_running
        else Message("Start the node with `coopnode run`, then check again.")
    )
    return ConnectivityFinding("cut_off", "error", text, advice)
