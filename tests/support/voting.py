"""Helpers for running polls and checking consensus invariants."""

from __future__ import annotations

from collections import Counter
from itertools import combinations
from typing import Any

from coopnode.node.governance.procedure.rpc_schemas import AnswerNomination
from coopnode.node.governance.rpc_schemas import CastBallot, CreateProposal, GetProposal
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.actions.membership_changes import is_equivocation
from coopnode.protocol.governance.blocks import decode_certificate
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import ACCEPT, BLOCK, FINAL, SKIP, SignedStatement
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc

WINDOW_MS = 3_000


def advance_time(net: InMemoryCoop, seconds: int = 7) -> None:
    """Advance the clock one second at a time, running each node's periodic check."""
    for _ in range(seconds):
        net.clock.tick()
        net.run_checks()


def open_poll(net: InMemoryCoop, by: str = "anna", /, *, is_accepted: bool = True, **fields: Any) -> str:
    """Submit a proposal, wait until its poll opens and return the poll ID. By default, all candidates accept."""
    proposal = net.run_operation(
        by, rpc(CreateProposal), **{"title": "Open on Mondays?", "window_ms": WINDOW_MS, **fields}
    )
    advance_time(net, 1)
    poll: str = proposal["id"]
    if is_accepted and proposal["effect"]["kind"] == "elect":
        accept_nominations(net, poll)
    return poll


def accept_nominations(net: InMemoryCoop, poll: str) -> None:
    """Let every candidate whose node is online accept their nomination."""
    for name in net.get_online_names():
        if net.run_operation(name, rpc(GetProposal), proposal=poll)["procedure"]["can_accept"]:
            net.run_operation(name, rpc(AnswerNomination), proposal=poll, accept=True)


def cast_ballots(net: InMemoryCoop, poll: str, /, **choices: Any) -> None:
    """Cast ballots, given as member name to choice."""
    for name, choice in choices.items():
        net.run_operation(name, rpc(CastBallot), proposal=poll, choice=choice)


def run_poll(net: InMemoryCoop, choices: dict[str, Any], by: str = "anna", /, **fields: Any) -> str:
    """Open a poll, cast the ballots except that of a recused member, wait for the tally and return the poll ID."""
    poll = open_poll(net, by, **fields)
    if bytes.fromhex(poll) not in get_coop_state(net, by).polls:
        advance_time(net, 3)  # The leader is offline, so its slot has to time out.
    opened = get_coop_state(net, by).polls.get(bytes.fromhex(poll))
    recused = {opened.interested_id} - opened.electorate if opened else set()
    cast_ballots(net, poll, **{name: choice for name, choice in choices.items() if net[name].member_id not in recused})
    advance_time(net)
    return poll


def get_poll(net: InMemoryCoop, poll: str) -> dict[str, Any]:
    """Return the view of a poll, asserting that all online nodes agree on it."""
    views = [net.run_operation(name, rpc(GetProposal), proposal=poll) for name in net.get_online_names()]
    compared_keys = ("state", "opens_ms", "closes_ms", "enact_ms", "block", "is_final", "tally")
    for view in views:
        assert [view[name] for name in compared_keys] == [views[0][name] for name in compared_keys]
    return dict(views[0])


def get_vote_counts(net: InMemoryCoop, poll: str) -> tuple[int, int, int]:
    """Return the provisional (yes, no, abstain) counts of a motion."""
    tally = get_poll(net, poll)["tally"]
    yes, no = tally["rounds"][0][3] if tally["rounds"] else (0, 0)
    return yes, no, tally["abstentions"]


def partition_network(net: InMemoryCoop, *groups: str) -> None:
    """Partition the network. Each group is a string of its members' initials."""
    net.is_lost = lambda source, target, item: not any(source[0] in group and target[0] in group for group in groups)


def heal_network(net: InMemoryCoop) -> None:
    """Remove all partitions and let the nodes catch up."""
    net.is_lost = lambda source, target, item: False
    sync_all(net)


def get_coop_state(net: InMemoryCoop, name: str = "anna") -> CoopState:
    """Return the co-op state after a node's latest block."""
    return net[name].context.require_state()


def get_member_name(net: InMemoryCoop, member_id: bytes) -> str:
    """Return the name of the member with this ID."""
    return next(name for name, shop in net.members.items() if shop.member_id == member_id)


# Invariants


def sync_all(net: InMemoryCoop) -> None:
    """Let every online node catch up with every other."""
    for _ in range(2):
        net.sync_blocks()
        for first, second in combinations(net.get_online_names(), 2):
            net.connect(first, second)


def assert_chain_consistent(net: InMemoryCoop) -> None:
    """Assert that no teller equivocated and that all nodes agree on the block in every shared slot."""
    votes_by_slot: dict[tuple[bytes, int, int], list[SignedStatement]] = {}
    for statement in get_sent_statements(net, BLOCK, ACCEPT, SKIP, FINAL):
        votes_by_slot.setdefault(
            (statement.member_id, statement.fields["teller_epoch"], statement.fields["slot"]), []
        ).append(statement)
    for votes in votes_by_slot.values():
        assert not any(is_equivocation(*pair) for pair in combinations(votes, 2)), votes
    finalized: dict[int, bytes] = {}
    for name in net.members:
        runs = map(decode_certificate, net[name].context.database.read(lambda tx: tx.blocks.list_after(0, 10_000)))
        blocks = {block.block_id: block for run in runs for block in run.blocks}
        # Walk back from the latest block: certificates also contain empty blocks of expired teller terms, so slots can
        # repeat.
        last = blocks.get(get_coop_state(net, name).block_id)
        while last is not None:
            assert finalized.setdefault(last.slot, last.block_id) == last.block_id
            last = blocks.get(last.parent)


def assert_quiescent(net: InMemoryCoop) -> None:
    """Assert that all online nodes have converged and send no further statements as time passes."""
    assert len({net[name].context.require_state().state_hash for name in net.get_online_names()}) == 1
    assert len({net[name].frontier for name in net.get_online_names()}) == 1, count_statements(net)
    before = len(net.sent)
    advance_time(net, 3)
    net.clock.tick(5)
    advance_time(net, 3)
    assert [item for item in net.sent[before:] if item.kind is ItemKind.STATEMENT] == []


def count_statements(net: InMemoryCoop) -> dict[str, Counter[str]]:
    """Count each node's statements by kind, for failure messages."""

    def count_kinds(name: str) -> Counter[str]:
        items = net[name].context.database.read(lambda tx: tx.gossip_items.list_by_kind(ItemKind.STATEMENT))
        return Counter(statements.decode_statement(item.data).kind for item in items)

    return {name: count_kinds(name) for name in net.get_online_names()}


def get_sent_statements(net: InMemoryCoop, *kinds: str) -> list[SignedStatement]:
    """Return the distinct statements of the given kinds that any node has sent."""
    by_data = {
        item.data: statements.decode_statement(item.data) for item in net.sent if item.kind is ItemKind.STATEMENT
    }
    return [statement for statement in by_data.values() if statement.kind in kinds]
