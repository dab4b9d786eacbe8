"""A dishonest leader's choice of a block's date."""

from __future__ import annotations

import pytest

from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import block_validation, statements
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import InMemoryCoop, set_initial_policy, sign_statement
from tests.support.rpc import rpc
from tests.support.voting import advance_time, get_coop_state, get_member_name, get_sent_statements

pytestmark = pytest.mark.batch


def test_leader_cannot_shorten_a_vote_by_backdating(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    set_initial_policy(monkeypatch, {"teller_silence_ms": 100 * DAY_MS})
    net.create_coop("anna", "bert", "cora", "dora")
    state = get_coop_state(net)
    leader = net[name := get_member_name(net, state.get_leader(state.slot + 1))]
    net.clock.tick(7 * 24 * 60 - 1)
    net.offline.add(name)
    net.run_operation(name, rpc(CreateProposal), title="Buy my van?", window_ms=7 * DAY_MS)
    (proposal,) = leader.context.database.read(lambda tx: tx.gossip_items.list_by_topic(b"proposal"))
    action = {"kind": "open", "proposal": proposal.data, "seconds": []}
    block_context = leader.context.require_coop().build_block_context(lambda _: None)
    fields = block_validation.build_block(state, state, state.slot + 1, [action], state.time_ms, block_context)

    other = next(iter(net.get_online_names()))
    net.submit_items(other, None, ItemKind.STATEMENT, sign_statement(leader, statements.BLOCK, **fields), proposal.data)
    advance_time(net, 10)

    assert fields in [block.fields for block in get_sent_statements(net, statements.BLOCK)]
    (poll,) = get_coop_state(net, other).polls.values()
    assert poll.closes_at_ms > leader.context.env.now_ms() + 6 * DAY_MS
