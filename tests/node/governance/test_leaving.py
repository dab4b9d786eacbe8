"""What a member's departure means for the polls that are under way."""

from __future__ import annotations

import pytest

from coopnode.common.errors import NodeError
from coopnode.node.governance.ballot_status import get_ballot_status
from coopnode.node.governance.members.rpc_schemas import LeaveCoop, RotateKey
from coopnode.node.p2p.messaging.contact_exchange import encode_bundle, import_bundle
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.node.state import keystore
from coopnode.protocol.durations import HOUR_MS
from tests.node.governance.admissions import coop, get_status, wait
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.support.voting import advance_time, cast_ballots, get_coop_state, get_poll, open_poll, run_poll

__all__ = ["coop"]

pytestmark = pytest.mark.batch
NEW_RULE = {"kind": "set_rule", "decision": "expulsion", "rule": {"timelock_ms": HOUR_MS}}


@pytest.fixture(autouse=True)
def require_quorum(coop: InMemoryCoop) -> None:
    """Use the default charter's quorum, with which a new rule needs two yes votes."""
    run_poll(coop, {"anna": "yes"}, effect={"kind": "set_rule", "decision": "charter", "rule": {"quorum": [1, 2]}})


def leave(net: InMemoryCoop, name: str) -> None:
    net.run_operation(name, rpc(LeaveCoop))
    [alert] = net.run_operation(name, rpc(GetStatus))["alerts"]
    assert "Vote before your membership ends" in alert["text"]
    wait(net)
    net.fetch_blocks("anna", name)  # The leaver may have been the first to finalize their departure.
    assert get_status(net, name) == "left"


def close_poll(net: InMemoryCoop, poll: str) -> str:
    net.clock.tick(61)
    advance_time(net)
    return str(get_poll(net, poll)["state"])


def test_former_member_is_not_asked_to_vote_and_the_other_two_decide(coop: InMemoryCoop) -> None:
    poll = open_poll(coop, window_ms=HOUR_MS, effect=NEW_RULE)
    leave(coop, "cora")
    assert coop.run_operation("cora", rpc(GetStatus))["polls_awaiting_ballot"] == 0
    assert not coop.run_operation("cora", get_ballot_status, bytes.fromhex(poll)).can_vote
    with pytest.raises(NodeError, match="has left"):
        cast_ballots(coop, poll, cora="no")
    coop.stop("cora")
    cast_ballots(coop, poll, anna="yes", bert="yes")
    assert close_poll(coop, poll) == "enacted"


@pytest.mark.parametrize("is_recovery", [False, True])
def test_ballot_outlasts_the_membership_and_a_later_key_change(coop: InMemoryCoop, *, is_recovery: bool) -> None:
    cora_id = coop["cora"].member_id
    poll = open_poll(coop, window_ms=HOUR_MS, effect=NEW_RULE)
    cast_ballots(coop, poll, anna="yes", cora="yes")
    leave(coop, "cora")
    before = get_coop_state(coop).members[cora_id]
    sheet = keystore.format_recovery_key(coop.recovery_seeds["cora"])
    coop.run_operation("cora", rpc(RotateKey), recovery_key=sheet if is_recovery else None)
    coop.run_operation("anna", import_bundle, coop.run_operation("cora", encode_bundle, cora_id))
    wait(coop)
    coop.stop("cora")
    assert close_poll(coop, poll) == "enacted"
    after = get_coop_state(coop).members[cora_id]
    assert after.epoch > before.epoch
    assert after.since_slot == before.since_slot, "a new key must not open later minutes to her"


def test_last_member_decides_alone_only_by_proposing_again(coop: InMemoryCoop) -> None:
    leave(coop, "cora")
    coop.stop("cora")
    poll = open_poll(coop, window_ms=HOUR_MS, effect=NEW_RULE)
    cast_ballots(coop, poll, anna="yes")
    leave(coop, "bert")
    coop.stop("bert")
    assert get_poll(coop, run_poll(coop, {"anna": "yes"}, effect=NEW_RULE))["state"] == "enacted"
    assert close_poll(coop, poll) == "rejected"


def test_status_shows_a_notice_that_waits_for_the_tellers(coop: InMemoryCoop) -> None:
    coop.offline = {"anna", "bert"}
    coop.run_operation("cora", rpc(LeaveCoop))
    [warning] = coop.run_operation("cora", rpc(GetStatus))["warnings"]
    assert warning.startswith("cora has given notice to leave.")
