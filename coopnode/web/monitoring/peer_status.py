"""Reports throttled members and temporarily banned peers, for the operator and the public status API.

The snapshot is taken on the event loop, which owns that state. Names are resolved on a reader thread.
"""

from __future__ import annotations

import hashlib
from dataclasses import dataclass

from coopnode.catalog import publication_status
from coopnode.catalog.queries import CatalogReader
from coopnode.common.i18n import _
from coopnode.common.schemas import Json
from coopnode.node.runtime import NodeRuntime
from coopnode.p2p.peer_bans import PeerBan
from coopnode.p2p.quota_throttle import ThrottleBacklog
from coopnode.protocol.catalog.head import SignedHead


@dataclass(frozen=True, slots=True)
class PeerStatusSnapshot:
    """Throttled and banned peers at one point in time."""

    waiting: list[ThrottleBacklog]
    too_large: list[SignedHead]
    dropped: list[tuple[bytes, PeerBan]]
    now_ms: int
    """Wall-clock time."""
    steady_ms: int

    @property
    def etag_suffix(self) -> str:
        """A hash that changes when a throttle or ban starts or ends."""
        entries = [
            *((entry.author, entry.kind) for entry in self.waiting),
            *((head.stream.member_id, "catalog") for head in self.too_large),
            *((member_id, ban.detail) for member_id, ban in self.dropped),
        ]
        return hashlib.sha256(repr(sorted(entries)).encode()).hexdigest()[:8]


def take_snapshot(node: NodeRuntime) -> PeerStatusSnapshot:
    """Take a snapshot. Must be called on the event loop."""
    env = node.context.env
    return PeerStatusSnapshot(
        node.throttle.get_backlog(),
        list(node.throttle.oversized_streams.values()),
        list(node.peer_bans.get_active_bans().items()),
        env.now_ms(),
        env.monotonic_ms(),
    )


def format_peer_status(snapshot: PeerStatusSnapshot, node: NodeRuntime, catalog: CatalogReader) -> Json:
    """Return the `throttled` and `dropped` fields of a status response."""
    return {
        "throttled": [
            *(_format_throttled(snapshot, entry, node, catalog) for entry in snapshot.waiting),
            *(_format_oversized(head, node, catalog) for head in snapshot.too_large),
        ],
        "dropped": [_format_banned(snapshot, member_id, ban, catalog) for member_id, ban in snapshot.dropped],
    }


def _format_throttled(
    snapshot: PeerStatusSnapshot, entry: ThrottleBacklog, node: NodeRuntime, catalog: CatalogReader
) -> Json:
    name = catalog.get_member_name(entry.author) if entry.author else _("Applicants")
    quota = node.context.get_quota(entry.author)
    if entry.kind == "heads":
        rule = publication_status.describe_rate_quota(quota, "heads")
        rule = (
            f"{rule}, {publication_status.describe_rate_quota(quota, 'changes')}, "
            f"{publication_status.describe_rate_quota(quota, 'bytes')}"
        )
        text = _(
            "{name} has exceeded the co-op's publishing limit ({rule}). Their latest update will be accepted "
            "in {seconds} s.",
            name=name,
            rule=rule,
            seconds=_ceil_seconds(entry.wait_ms),
        )
    else:
        rule = publication_status.describe_rate_quota(quota, "statements")
        text = _(
            "{name} has exceeded the co-op's statement limit ({rule}). Queued for relay: {number}.",
            name=name,
            rule=rule,
            number=entry.count,
        )
    return {
        "member": entry.author.hex() or None,
        "name": name,
        "what": entry.kind,
        "until_ms": snapshot.now_ms + entry.wait_ms,
        "text": text,
    }


def _format_oversized(head: SignedHead, node: NodeRuntime, catalog: CatalogReader) -> Json:
    member_id = head.stream.member_id
    name = catalog.get_member_name(member_id)
    rule = publication_status.describe_size_excess(head, node.context.get_quota(member_id))
    return {
        "member": member_id.hex(),
        "name": name,
        "what": "catalog",
        "until_ms": None,
        "text": _(
            "The catalog of {name} has {rule}. It is no longer synced, and the last synced version is shown.",
            name=name,
            rule=rule,
        ),
    }


def _format_banned(snapshot: PeerStatusSnapshot, member_id: bytes, ban: PeerBan, catalog: CatalogReader) -> Json:
    name = catalog.get_member_name(member_id)
    remaining_ms = max(0, ban.until_ms - snapshot.steady_ms)
    minutes = -(-remaining_ms // 60_000)
    return {
        "member": member_id.hex(),
        "name": name,
        "why": ban.detail,
        "until_ms": snapshot.now_ms + remaining_ms,
        "text": _(
            "The node of {name} is blocked for another {minutes} min: {why}.",
            name=name,
            minutes=minutes,
            why=ban.detail,
        ),
    }


def _ceil_seconds(milliseconds: int) -> int:
    return max(1, -(-milliseconds // 1000))
