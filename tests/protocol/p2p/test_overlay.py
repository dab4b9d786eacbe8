"""Tests for choosing peers to connect to and connections to rotate."""

from __future__ import annotations

import hashlib
import random
from collections.abc import Sequence

import pytest

from coopnode.protocol.limits import (
    FULL_MESH_MEMBERS,
    MAX_PEER_CONNECTIONS,
    MAX_TOTAL_CONNECTIONS,
    MIN_CONNECTIONS,
    MIN_OUTBOUND_CONNECTIONS,
    ROTATE_AFTER_ITEMS,
    ROTATE_AFTER_MS,
)
from coopnode.protocol.p2p import overlay
from coopnode.protocol.p2p.overlay import OverlayConnection
from coopnode.protocol.p2p.plumtree import LinkStats
from tests.protocol.builders import derive_bytes

pytestmark = pytest.mark.quick


OUTBOUND = OverlayConnection(is_outbound=True)
INBOUND = OverlayConnection(is_outbound=False)


def make_member_ids(count: int) -> list[bytes]:
    return [derive_bytes(index)[:20] for index in range(count)]


def reverse_order(candidates: Sequence[bytes]) -> list[bytes]:
    return list(candidates)[::-1]


@pytest.mark.parametrize("number", [0, 1, 2, 12])
def test_up_to_twelve_nodes_form_full_mesh(number: int) -> None:
    member_ids = make_member_ids(number)
    me = member_ids[0] if member_ids else b"me"
    assert overlay.select_peers_to_dial(me, member_ids, {}, reverse_order) == sorted(set(member_ids) - {me})
    connected = dict.fromkeys(member_ids[1:3], INBOUND)
    assert overlay.select_peers_to_dial(me, member_ids, connected, reverse_order) == sorted(set(member_ids[3:]) - {me})


def test_larger_coops_connect_to_random_sample() -> None:
    member_ids = make_member_ids(13)
    me = member_ids[0]
    others = sorted(member_ids[1:])
    assert overlay.select_peers_to_dial(me, member_ids, {}, reverse_order) == others[::-1][:MIN_OUTBOUND_CONNECTIONS]
    two = dict.fromkeys(others[:2], OUTBOUND)
    assert (
        overlay.select_peers_to_dial(me, member_ids, two, reverse_order) == others[::-1][: MIN_OUTBOUND_CONNECTIONS - 2]
    )
    own = dict.fromkeys(others[:MIN_OUTBOUND_CONNECTIONS], OUTBOUND)
    assert (
        overlay.select_peers_to_dial(me, member_ids, own, reverse_order)
        == others[::-1][: MIN_CONNECTIONS - MIN_OUTBOUND_CONNECTIONS]
    )
    assert (
        overlay.select_peers_to_dial(me, member_ids, dict.fromkeys(others[:MIN_CONNECTIONS], OUTBOUND), reverse_order)
        == []
    )
    assert overlay.select_peers_to_dial(me, member_ids, dict.fromkeys(others[:9], OUTBOUND), reverse_order) == []


def test_some_connections_are_always_outbound() -> None:
    member_ids = make_member_ids(40)
    me = member_ids[0]
    others = sorted(member_ids[1:])
    connected = dict.fromkeys(others[:20], INBOUND)
    assert len(overlay.select_peers_to_dial(me, member_ids, connected, reverse_order)) == MIN_OUTBOUND_CONNECTIONS
    connected[others[0]] = OUTBOUND
    assert len(overlay.select_peers_to_dial(me, member_ids, connected, reverse_order)) == MIN_OUTBOUND_CONNECTIONS - 1


@pytest.mark.parametrize(
    ("live_count", "failed_count", "expected"), [(0, 0, 3), (0, 2, 5), (2, 2, 3), (2, 500, 11), (3, 500, 1)]
)
def test_nearly_isolated_node_dials_more_members_after_failures(
    live_count: int, failed_count: int, expected: int
) -> None:
    me, *others = make_member_ids(40)
    connected = dict.fromkeys(others[:live_count], OUTBOUND)
    chosen = overlay.select_peers_to_dial(me, others, connected, reverse_order, failed_count=failed_count)
    assert len(chosen) == expected


def test_only_dialable_peers_are_chosen() -> None:
    member_ids = make_member_ids(40)
    me = member_ids[0]
    others = sorted(member_ids[1:])
    dialable = {others[3], others[5], b"a stranger"}
    assert overlay.select_peers_to_dial(me, member_ids, {}, reverse_order, dialable) == [others[5], others[3]]
    assert overlay.select_peers_to_dial(me, member_ids, {others[5]: OUTBOUND}, reverse_order, dialable) == [others[3]]
    assert overlay.select_peers_to_dial(me, member_ids, {}, reverse_order, set()) == []


def test_silent_peer_is_replaced_and_not_redialed() -> None:
    member_ids = make_member_ids(40)
    me = member_ids[0]
    others = sorted(member_ids[1:])
    connected = dict.fromkeys(others[:MIN_CONNECTIONS], OUTBOUND) | {
        others[0]: OverlayConnection(is_outbound=True, is_unresponsive=True)
    }
    assert overlay.select_peers_to_dial(me, member_ids, connected, reverse_order) == [others[-1]]
    assert others[0] not in overlay.select_peers_to_dial(me, member_ids, connected, lambda candidates: list(candidates))


def test_connections_to_non_members_and_self_do_not_count() -> None:
    member_ids = make_member_ids(13)
    connected = {b"s" * 20: OUTBOUND, member_ids[0]: OUTBOUND}
    assert (
        len(overlay.select_peers_to_dial(member_ids[0], member_ids, connected, reverse_order))
        == MIN_OUTBOUND_CONNECTIONS
    )


def test_sampled_overlay_is_connected() -> None:
    rng = random.Random(3)

    def shuffle(candidates: Sequence[bytes]) -> list[bytes]:
        return rng.sample(list(candidates), len(candidates))

    member_ids = make_member_ids(200)
    connections: dict[bytes, dict[bytes, OverlayConnection]] = {member_id: {} for member_id in member_ids}
    for member_id in member_ids:
        for other in overlay.select_peers_to_dial(member_id, member_ids, connections[member_id], shuffle):
            connections[member_id][other] = OUTBOUND
            connections[other].setdefault(member_id, INBOUND)
    reached = {member_ids[0]}
    frontier = [member_ids[0]]
    while frontier:
        neighbors = connections[frontier.pop()].keys() - reached
        reached |= neighbors
        frontier.extend(neighbors)
    assert reached == set(member_ids)


def test_inbound_connections_are_limited() -> None:
    assert overlay.can_accept_connection(1000, MAX_PEER_CONNECTIONS - 1)
    assert not overlay.can_accept_connection(1000, MAX_PEER_CONNECTIONS)
    assert overlay.can_accept_connection(
        FULL_MESH_MEMBERS, MAX_PEER_CONNECTIONS
    )  # A full mesh must always be possible.


def test_extra_places_are_limited_to_members_without_another_connection() -> None:
    me, peer, *others = make_member_ids(MAX_TOTAL_CONNECTIONS + 2)
    alone = hashlib.sha256(min(me, peer) + max(me, peer)).digest()
    assert overlay.can_grant_extra_place(me, peer, alone, others[1:])
    assert overlay.can_grant_extra_place(me, peer, b"", others[1:]), "release 0.3 does not say"
    assert not overlay.can_grant_extra_place(me, peer, bytes(32), others[1:])
    assert not overlay.can_grant_extra_place(me, peer, alone, [peer])
    assert not overlay.can_grant_extra_place(me, peer, alone, others)


UNHELPFUL_STATS = LinkStats(0, eager=True, items_seen=ROTATE_AFTER_ITEMS, items_relayed=0)


@pytest.mark.parametrize(
    ("stats", "connection", "now_ms", "is_rotated"),
    [
        (UNHELPFUL_STATS, OUTBOUND, ROTATE_AFTER_MS, True),
        (UNHELPFUL_STATS, INBOUND, ROTATE_AFTER_MS, False),
        (UNHELPFUL_STATS, None, ROTATE_AFTER_MS, False),
        (UNHELPFUL_STATS, OUTBOUND, ROTATE_AFTER_MS - 1, False),
        (
            LinkStats(0, eager=True, items_seen=ROTATE_AFTER_ITEMS - 1, items_relayed=0),
            OUTBOUND,
            ROTATE_AFTER_MS,
            False,
        ),
        (LinkStats(0, eager=False, items_seen=10**6, items_relayed=1), OUTBOUND, 10 * ROTATE_AFTER_MS, False),
    ],
)
def test_outbound_peer_relaying_nothing_is_rotated(
    stats: LinkStats, connection: OverlayConnection | None, now_ms: int, is_rotated: bool
) -> None:
    peer = make_member_ids(1)[0]
    connected = {} if connection is None else {peer: connection}
    assert overlay.select_peer_to_rotate({peer: stats}, connected, now_ms) == (peer if is_rotated else None)


def test_only_one_peer_is_rotated_at_a_time() -> None:
    peers = sorted(make_member_ids(3))
    rotated = overlay.select_peer_to_rotate(
        dict.fromkeys(peers, UNHELPFUL_STATS), dict.fromkeys(peers, OUTBOUND), ROTATE_AFTER_MS
    )
    assert rotated == peers[0]
