"""A voter is told whether their ballot has been received and whether it counted."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.node.governance.rpc_schemas import GetProposal
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.node.state.consensus import own_ballots
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.support.voting import advance_time, cast_ballots, heal_network, open_poll, partition_network

pytestmark = pytest.mark.batch

FOUR = ("anna", "bert", "carl", "dora")
WARNING = "Your ballot has not reached"


def get_status(net: InMemoryCoop, name: str, poll: str) -> dict[str, Any]:
    return dict(net.run_operation(name, rpc(GetProposal), proposal=poll)["own_ballot"])


def test_only_a_quorum_of_tellers_confirms_and_only_for_that_ballot(net: InMemoryCoop) -> None:
    net.create_coop(*FOUR)
    poll = open_poll(net, window_ms=60_000)
    context = net["anna"].context

    def cast(choice: str) -> bytes:
        cast_ballots(net, poll, anna=choice)
        ballot = context.database.read(own_ballots.load_ballot, bytes.fromhex(poll))
        assert ballot is not None
        return ballot.statement.signed.to_bytes()

    def confirm(member_id: bytes, data: bytes) -> str:
        context.write(own_ballots.record_confirmations, context.member_id, member_id, [data])
        return str(get_status(net, "anna", poll)["text"])

    first = cast("yes")
    assert f"{WARNING} carl, dora yet" in confirm(net["bert"].member_id, first)
    assert "carl, dora yet" in confirm(net["bert"].member_id, first)
    assert "carl, dora yet" in confirm(bytes(20), first), "not a teller"
    (warning,) = net.run_operation("anna", rpc(GetStatus))["warnings"]
    assert warning.startswith(f"'Open on Mondays?': {WARNING}")
    assert "has been received" in confirm(net["carl"].member_id, first)
    assert net.run_operation("anna", rpc(GetStatus))["warnings"] == []
    cast("no")
    assert "bert, carl, dora yet" in confirm(net["dora"].member_id, first), "a changed ballot starts over"


def test_absent_third_member_does_not_put_a_ballot_in_doubt(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "carl")
    poll = open_poll(net, window_ms=5_000)
    partition_network(net, "ab", "c")
    cast_ballots(net, poll, anna="yes", bert="yes")
    assert get_status(net, "anna", poll)["stage"] == "unconfirmed"
    context = net["anna"].context
    ballot = context.database.read(own_ballots.load_ballot, bytes.fromhex(poll))
    assert ballot is not None
    returned = [ballot.statement.signed.to_bytes()]
    context.write(own_ballots.record_confirmations, context.member_id, net["bert"].member_id, returned)
    advance_time(net, 10)
    assert get_status(net, "anna", poll)["text"] == "Your ballot has been received and awaits the final count."
    assert net.run_operation("anna", rpc(GetStatus))["warnings"] == []
    heal_network(net)
    assert get_status(net, "anna", poll)["stage"] == "counted"
