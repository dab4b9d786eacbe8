"""Every charter that a founder can choose works in a co-op that grows from one member."""

from __future__ import annotations

import pytest

from coopnode.node.governance.members.rpc_schemas import AttestMember
from coopnode.node.governance.rpc_schemas import SecondProposal
from coopnode.node.state.charter_presets import CHARTER_PRESETS
from coopnode.protocol.governance import tally
from coopnode.protocol.governance.charter import SUSPENSION
from coopnode.protocol.governance.parameters import get_criteria
from coopnode.protocol.governance.tally import PollQuestion
from tests.node.governance.admissions import invite
from tests.support.members import InMemoryCoop, set_initial_policy
from tests.support.rpc import rpc
from tests.support.voting import advance_time, get_coop_state, open_poll, sync_all

pytestmark = pytest.mark.batch

NAMES = ("anna", "bert", "cora")


@pytest.mark.parametrize("charter", sorted(CHARTER_PRESETS.keys() - {"fast"}))
def test_three_can_join_and_two_can_call_a_vote(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, charter: str
) -> None:
    policy = CHARTER_PRESETS[charter].policy
    set_initial_policy(monkeypatch, {**policy, "admission": "invitation"})
    net.create_coop("anna")
    for count, name in enumerate(NAMES[1:], 1):
        invite(net, name, by="anna")
        member_id = net[name].member_id
        for attester in NAMES[:count]:
            for criterion in get_criteria(policy):
                assert not get_coop_state(net).is_member(member_id)
                net.run_operation(
                    attester, rpc(AttestMember), member=member_id.hex(), criterion=criterion, until_ms=2**50
                )
        advance_time(net, 2)
        sync_all(net)
        assert get_coop_state(net).is_active(member_id)

    cora = net["cora"].member_id.hex()
    for effect in (
        {"kind": "expel", "member": cora},
        {"kind": "suspend", "member": cora, "for_ms": 60_000},
        {"kind": "set_parameter", "name": "seconders", "value": 0},
    ):
        poll = open_poll(net, effect=effect, window_ms=60_000)
        assert bytes.fromhex(poll) not in get_coop_state(net).polls
        net.run_operation("bert", rpc(SecondProposal), proposal=poll)
        assert bytes.fromhex(poll) in get_coop_state(net).polls


@pytest.mark.parametrize("charter", sorted(CHARTER_PRESETS.keys() - {"fast"}))
def test_half_of_the_members_cannot_suspend_one_of_the_other_half(charter: str) -> None:
    question = PollQuestion("yes_no", 0, 1, (), CHARTER_PRESETS[charter].rules[SUSPENSION].threshold, 0, 0, min_yes=2)
    for half in range(2, 10):
        assert not tally.count_choices(question, ["yes"] * half + ["no"] * (half - 1)).passed
    assert tally.count_choices(question, ["yes", "yes"]).passed, "two of three"
