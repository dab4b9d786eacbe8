"""Reports connected, throttled and banned peers and catalog downloads, for the operator and the public status API.

The snapshot is taken on the event loop, which owns that state. Names are resolved on a reader thread.
"""

from __future__ import annotations

import hashlib

from msgspec import Struct

from coopnode import __version__
from coopnode.common.i18n import _
from coopnode.node.catalog import publication_status
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import BannedPeerSchema, ThrottledMemberSchema
from coopnode.node.p2p.messaging.addresses_and_relays import get_contact
from coopnode.node.p2p.peer_bans import PeerBan
from coopnode.node.p2p.quota_throttle import ThrottleBacklog
from coopnode.node.p2p.sync.progress import StreamSyncProgress, estimate_remaining_s
from coopnode.node.runtime import rpc_schemas
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.protocol.catalog.head import SignedHead
from coopnode.protocol.governance import versions

MAX_INCOMING_CHANGES = 3


class PeerStatusSnapshot(Struct, frozen=True):
    """Throttled and banned peers at one point in time."""

    throttled: list[ThrottleBacklog]
    oversized: list[SignedHead]
    banned: list[tuple[bytes, PeerBan]]
    now_ms: int
    """Wall-clock time."""
    monotonic_ms: int

    @property
    def etag_suffix(self) -> str:
        """A hash for use in ETags that changes whenever throttling or a ban of a peer starts or ends."""
        entries = [
            *((entry.author, entry.kind) for entry in self.throttled),
            *((head.stream.member_id, "catalog") for head in self.oversized),
            *((member_id, ban.detail) for member_id, ban in self.banned),
        ]
        return hashlib.sha256(repr(sorted(entries)).encode()).hexdigest()[:8]


def take_snapshot(node: NodeRuntime) -> PeerStatusSnapshot:
    """Capture which peers are throttled or banned right now. Must be called on the event loop."""
    env = node.context.env
    return PeerStatusSnapshot(
        node.throttle.get_backlog(),
        list(node.throttle.oversized_streams.values()),
        list(node.peer_bans.get_active_bans().items()),
        env.now_ms(),
        env.monotonic_ms(),
    )


def format_restrictions(
    snapshot: PeerStatusSnapshot, node: NodeRuntime, catalog: CatalogReader
) -> rpc_schemas.PeerRestrictions:
    """Describe the throttled and banned members in a snapshot."""
    return rpc_schemas.PeerRestrictions(
        throttled=[
            *(_format_throttled(snapshot, entry, node, catalog) for entry in snapshot.throttled),
            *(_format_oversized(head, node, catalog) for head in snapshot.oversized),
        ],
        banned=[_format_banned(snapshot, member_id, ban, catalog) for member_id, ban in snapshot.banned],
    )


async def get_restrictions(node: NodeRuntime) -> rpc_schemas.PeerRestrictions:
    """Return the members that are throttled or banned now."""
    snapshot = take_snapshot(node)
    return await node.read(lambda tx: format_restrictions(snapshot, node, CatalogReader(tx, node.context)))


async def list_peers(node: NodeRuntime) -> rpc_schemas.PeerList:
    """Return the open peer connections, the known peer addresses and the throttled or banned members."""
    connections = sorted(node.gossiper.get_connections().items())
    names = await get_member_names(node, [member_id for member_id, _connection in connections])
    contacts = await node.read(lambda tx: [get_contact(tx, member_id) for member_id, _connection in connections])
    peers = [
        rpc_schemas.ConnectedPeer(
            member=member_id.hex(),
            name=name,
            url=connection.url,
            replica=connection.replica.value,
            connected_at_ms=connection.opened_ms,
            bytes_in=connection.bytes_in,
            bytes_out=connection.bytes_out,
            queued_items=node.gossiper.broadcaster.get_queue_length(connection),
            software="" if contact is None else contact.fields.get("software", ""),
            supported_rules=node.context.require_state().get_supported_version(member_id),
        )
        for (member_id, connection), name, contact in zip(connections, names, contacts, strict=True)
    ]
    addresses = [
        rpc_schemas.KnownPeerAddress(
            address.url, None if address.member_id is None else address.member_id.hex(), address.source
        )
        for address in await node.read(lambda tx: tx.peers.list_addresses())
    ]
    active = None if node.context.coop is None else node.context.coop.state.needed_version
    restrictions = await get_restrictions(node)
    return rpc_schemas.PeerList(peers, addresses, restrictions, __version__, versions.SUPPORTED_VERSION, active)


async def list_incoming_changes(node: NodeRuntime) -> tuple[rpc_schemas.IncomingChange, ...]:
    """Return the latest changes to other members' catalogs."""
    changes = node.recent_changes.list_incoming(node.context.member_id, MAX_INCOMING_CHANGES)
    names = await get_member_names(node, [change.member_id for change in changes])
    return tuple(rpc_schemas.IncomingChange(name, change.sku) for name, change in zip(names, changes, strict=True))


async def format_transfers(node: NodeRuntime, streams: list[StreamSyncProgress]) -> rpc_schemas.TransferReport:
    """Describe catalog downloads, with member names and totals."""
    names = await get_member_names(node, [entry.stream.member_id for entry in streams])
    return rpc_schemas.TransferReport(
        streams=[
            rpc_schemas.StreamTransfer(
                member=entry.stream.member_id.hex(),
                name=name,
                stream=entry.stream.number,
                records=entry.records,
                synced_records=entry.synced_records,
                missing_records=entry.missing,
                bytes_in=entry.bytes_in,
                peers=entry.peers,
                records_per_second=round(entry.rate),
                remaining_s=entry.remaining_s,
                is_active=entry.is_active,
            )
            for entry, name in zip(streams, names, strict=True)
        ],
        totals=sum_progress(streams),
    )


def sum_progress(streams: list[StreamSyncProgress]) -> rpc_schemas.TransferTotals:
    """Sum the sync progress of several catalogs."""
    missing = sum(entry.missing for entry in streams)
    rate = sum(entry.rate for entry in streams)
    return rpc_schemas.TransferTotals(
        streams=len(streams),
        active_streams=sum(entry.is_active for entry in streams),
        records=sum(entry.records for entry in streams),
        missing_records=missing,
        bytes_in=sum(entry.bytes_in for entry in streams),
        records_per_second=round(rate),
        remaining_s=estimate_remaining_s(missing, rate),
    )


async def get_member_names(node: NodeRuntime, member_ids: list[bytes]) -> list[str]:
    """Return the display names of members, in the same order."""
    return await node.read(lambda tx: list(map(CatalogReader(tx, node.context).get_member_name, member_ids)))


def _format_throttled(
    snapshot: PeerStatusSnapshot, entry: ThrottleBacklog, node: NodeRuntime, catalog: CatalogReader
) -> ThrottledMemberSchema:
    name = catalog.get_member_name(entry.author) if entry.author else _("Applicants")
    quota = node.context.get_quota(entry.author)
    if entry.kind == "heads":
        rule = ", ".join(publication_status.describe_rate_quota(quota, kind) for kind in ("heads", "changes", "bytes"))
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
            "{name} has exceeded the co-op's limit on ballots, proposals and other statements ({rule}). "
            "Waiting to be forwarded: {number}.",
            name=name,
            rule=rule,
            number=entry.count,
        )
    return ThrottledMemberSchema(
        member=entry.author.hex() or None,
        name=name,
        kind="heads" if entry.kind == "heads" else "statements",
        until_ms=snapshot.now_ms + entry.wait_ms,
        text=text,
    )


def _format_oversized(head: SignedHead, node: NodeRuntime, catalog: CatalogReader) -> ThrottledMemberSchema:
    member_id = head.stream.member_id
    name = catalog.get_member_name(member_id)
    rule = publication_status.describe_size_excess(head, node.context.get_quota(member_id))
    return ThrottledMemberSchema(
        member=member_id.hex(),
        name=name,
        kind="catalog",
        until_ms=None,
        text=_(
            "The catalog of {name} has {rule}. It is no longer synced, and the last synced version is shown.",
            name=name,
            rule=rule,
        ),
    )


def _format_banned(
    snapshot: PeerStatusSnapshot, member_id: bytes, ban: PeerBan, catalog: CatalogReader
) -> BannedPeerSchema:
    name = catalog.get_member_name(member_id)
    remaining_ms = max(0, ban.until_ms - snapshot.monotonic_ms)
    minutes = -(-remaining_ms // 60_000)
    return BannedPeerSchema(
        member=member_id.hex(),
        name=name,
        reason=ban.detail,
        until_ms=snapshot.now_ms + remaining_ms,
        text=_(
            "The node of {name} is blocked for another {minutes} min: {reason}.",
            name=name,
            minutes=minutes,
            reason=ban.detail,
        ),
    )


def _ceil_seconds(milliseconds: int) -> int:
    return max(1, -(-milliseconds // 1000))
