"""Overlay topology: a full mesh for small co-ops and random peer sampling for larger ones.

All members are known, so no peer discovery is needed. Each node always chooses some outbound peers itself, which
prevents eclipse attacks. See protocol/spec/gossip.md.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence

from msgspec import Struct

from coopnode.protocol.limits import (
    FULL_MESH_MEMBERS,
    MAX_PEER_CONNECTIONS,
    MAX_TOTAL_CONNECTIONS,
    MIN_CONNECTIONS,
    MIN_OUTBOUND_CONNECTIONS,
    ROTATE_AFTER_ITEMS,
    ROTATE_AFTER_MS,
)
from coopnode.protocol.p2p.plumtree import LinkStats, hash_neighbors

Shuffle = Callable[[Sequence[bytes]], list[bytes]]
"""Returns its input in random order."""
MAX_PARALLEL_DIALS = FULL_MESH_MEMBERS - 1
"""Even if all attempts succeed, they open no more connections than a node of a full mesh has."""


class OverlayConnection(Struct, frozen=True):
    """The attributes of a connection that peer selection depends on."""

    is_outbound: bool
    """Whether this is one of the direct connections that the node chooses at random and may replace."""
    is_unresponsive: bool = False


def is_full_mesh(member_count: int) -> bool:
    """Return whether a co-op of this size, including this node, uses a full mesh."""
    return member_count <= FULL_MESH_MEMBERS


def select_peers_to_dial(
    own_id: bytes,
    members: Iterable[bytes],
    connections: Mapping[bytes, OverlayConnection],
    shuffle: Shuffle,
    reachable: Collection[bytes] | None = None,
    *,
    failed_count: int = 0,
) -> list[bytes]:
    """Return the members to connect to now (gossip.md §3.1).

    If `reachable` is given, random peers are chosen only from it. `failed_count` is the number of members that could
    not be reached recently.
    """
    others = set(members) - {own_id}
    existing = [connection for peer, connection in connections.items() if peer in others]
    if is_full_mesh(len(others) + 1):
        return sorted(others - connections.keys())
    # An unresponsive peer may only be slow, so keep it connected but dial another.
    alive = [connection for connection in existing if not connection.is_unresponsive]
    # Fill outbound slots first. Together with inbound connections they usually suffice.
    missing_outbound = MIN_OUTBOUND_CONNECTIONS - sum(connection.is_outbound for connection in alive)
    count = missing_outbound if missing_outbound > 0 else max(0, MIN_CONNECTIONS - len(alive))
    if not count:
        return []
    if len(alive) < MIN_OUTBOUND_CONNECTIONS:
        # After a mass outage most attempts fail, so one per free slot would leave this node cut off for a minute.
        count = min(count + failed_count, MAX_PARALLEL_DIALS)
    # Sample only reachable members, or most attempts would fail when few are reachable.
    candidates = others if reachable is None else others.intersection(reachable)
    return shuffle(sorted(candidates - connections.keys()))[:count]


def count_missing_connections(connections: Iterable[OverlayConnection]) -> int:
    """Return how many more connections a node may open through circuit relays.

    Gossip already flows through the relays' own sessions. Circuits only make up the minimum number of connections, so
    a relay's load grows with the number of members and not with its square.
    """
    return max(0, MIN_CONNECTIONS - sum(not connection.is_unresponsive for connection in connections))


def can_accept_connection(member_count: int, connection_count: int) -> bool:
    """Return whether another inbound connection can be accepted. `connection_count` leaves out extra places."""
    return is_full_mesh(member_count) or connection_count < MAX_PEER_CONNECTIONS


def can_grant_extra_place(own_id: bytes, peer: bytes, first_hash: bytes, admitted: Sequence[bytes | None]) -> bool:
    """Return whether a full node accepts `peer` anyway, because it may have no other connection (gossip.md §3.1).

    `first_hash` is from the peer's first NeighborsMessage, or empty if it has sent none, like release 0.3. `admitted`
    has the member ID of each admitted connection.

    Unlike in HyParView, nobody is evicted. That would not help if all peers depend on this node, and would let a false
    claim displace others.
    """
    has_other_neighbor = first_hash not in (b"", hash_neighbors([own_id, peer]))
    return not has_other_neighbor and peer not in admitted and len(admitted) < MAX_TOTAL_CONNECTIONS


def is_evaluation_complete(stats: LinkStats, now_ms: int) -> bool:
    """Return whether enough gossip and time have passed to judge whether a connection is useful."""
    return stats.items_seen >= ROTATE_AFTER_ITEMS and now_ms - stats.since_ms >= ROTATE_AFTER_MS


def select_peer_to_rotate(
    stats_by_peer: Mapping[bytes, LinkStats], connections: Mapping[bytes, OverlayConnection], now_ms: int
) -> bytes | None:
    """Return one outbound peer to replace because it has relayed no new gossip, or None.

    An honest peer that gets all its gossip from us may be chosen too. It then simply connects elsewhere.
    """
    for peer, stats in sorted(stats_by_peer.items()):
        connection = connections.get(peer)
        if (
            connection is not None
            and connection.is_outbound
            and not stats.items_relayed
            and is_evaluation_complete(stats, now_ms)
        ):
            return peer
    return None
