"""Tests that invalid mempool entries do not block valid ones."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.node.governance.rpc_schemas import CreateProposal, SecondProposal
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import InMemoryCoop, sign_statement
from tests.support.rpc import rpc
from tests.support.voting import advance_time, run_poll

pytestmark = pytest.mark.batch

FIVE = ("anna", "bert", "carl", "dora", "eric")


def get_state(net: InMemoryCoop) -> CoopState:
    return net["anna"].context.require_state()


def pass_motion(net: InMemoryCoop, what: str, **fields: Any) -> None:
    """Pass a motion with the votes of all active members."""
    voters = [name for name in FIVE if get_state(net).is_active(net[name].member_id)]
    run_poll(net, dict.fromkeys(voters, "yes"), title=what, effect={"kind": what, **fields})


def inject_statement(net: InMemoryCoop, name: str, kind: str, **fields: Any) -> None:
    """Submit a statement that the member's own node would not sign."""
    net.submit_items("anna", None, ItemKind.STATEMENT, sign_statement(net[name], kind, **fields))


def test_expired_attestation_does_not_block_valid_one(net: InMemoryCoop) -> None:
    net.create_coop(*FIVE)
    pass_motion(net, "set_parameter", name="criterion_local", value="Is it near?")
    about = net["anna"].member_id
    for by, until_ms in (("bert", 1), ("carl", get_state(net).time_ms + DAY_MS)):
        inject_statement(net, by, statements.ATTESTATION, about=about, criterion="local", until_ms=until_ms, reason="")
    advance_time(net, 2)
    assert [attestation.attester_id for attestation in get_state(net).attested[about, "local"]] == [
        net["carl"].member_id
    ]


def test_invalid_second_does_not_block_proposal(net: InMemoryCoop) -> None:
    net.create_coop(*FIVE)
    pass_motion(net, "suspend", member=net["eric"].member_id.hex(), for_ms=DAY_MS)
    pass_motion(net, "set_parameter", name="seconders", value=1)
    poll = net.run_operation("anna", rpc(CreateProposal), title="A new scale")["id"]
    inject_statement(net, "eric", statements.SECOND, proposal=bytes.fromhex(poll))
    advance_time(net, 1)
    assert bytes.fromhex(poll) not in get_state(net).polls
    net.run_operation("bert", rpc(SecondProposal), proposal=poll)
    advance_time(net, 1)
    assert bytes.fromhex(poll) in get_state(net).polls
