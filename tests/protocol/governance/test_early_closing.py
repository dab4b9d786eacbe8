"""Agreement among the ballots of an early count. The vectors cover the rules that need no ballots."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import early_closing
from coopnode.protocol.governance.polls import PollResult
from coopnode.protocol.governance.state_restoration import restore_state
from tests.protocol.builders import make_coop, raises_rejection

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("choices", "finals", "expected"),
    [
        (["yes", "yes", "yes"], [], True),
        (["yes", "yes"], [True, True], False),
        (["yes", "yes", "no"], [], False),
        (["yes", "yes", "no"], [True, True, False], False),
        (["yes", "abstain", "no"], [True, True, True], True),
        (["abstain"] * 3, [], False),
    ],
)
def test_agreement(choices: list[Any], finals: list[bool], *, expected: bool) -> None:
    coop = make_coop(rules_version=2)
    poll = coop.open_poll()
    fields = [{"final": final} for final in finals] or [{}] * len(choices)
    ballots = [
        coop.make_ballot(poll, voter, choice, **extra)
        for voter, choice, extra in zip(coop.members, choices, fields, strict=False)
    ]
    assert early_closing.has_agreement(poll, ballots) == expected


def test_node_with_the_ballots_rejects_an_early_count_without_agreement() -> None:
    coop = make_coop(rules_version=2)
    poll = coop.open_poll()
    assert restore_state(coop.state.rows(), coop.genesis, coop.certificates[-1].blocks[0]) == coop.state
    with raises_rejection(RejectionReason.WRONG_COUNT):
        coop.commit_block(coop.make_count_action(poll, coop.make_ballots(poll, "yyn")) | {"lists": []})
    coop.commit_block(coop.make_count_action(poll, coop.make_ballots(poll, "yyy")) | {"lists": []})
    assert coop.get_poll_result(poll) is PollResult.PASSED


def test_only_member_need_not_wait() -> None:
    coop = make_coop(1, rules_version=2)
    assert early_closing.can_close_early(coop.open_poll(), coop.state)
