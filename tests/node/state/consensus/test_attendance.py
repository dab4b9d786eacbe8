"""A teller's word for their own ballot counts only if no other teller could have received it."""

from __future__ import annotations

import pytest

from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import ballot_timeliness
from coopnode.protocol.governance.statements import BALLOT_LIST
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import FakeClock, InMemoryCoop, set_initial_policy, sign_statement
from tests.support.rpc import rpc
from tests.support.voting import (
    advance_time,
    cast_ballots,
    get_poll,
    get_sent_statements,
    get_vote_counts,
    open_poll,
    run_poll,
    sync_all,
)

pytestmark = pytest.mark.batch

THREE = ("anna", "bert", "cora")


def open_tied_poll(net: InMemoryCoop, extension_ms: int = 0) -> str:
    net.create_coop(*THREE)
    if extension_ms:
        effect = {"kind": "set_parameter", "name": "poll_extension_ms", "value": extension_ms}
        run_poll(net, dict.fromkeys(THREE, "yes"), effect=effect)
    poll = open_poll(net)
    cast_ballots(net, poll, anna="yes", bert="no")
    return poll


def vote_unseen(net: InMemoryCoop, poll: str, *stopped: str, choice: str = "yes") -> None:
    """Let the poll close without cora and the stopped nodes, give her a ballot dated in time, and restart everybody."""
    names = list(net.members)
    before_deadline = FakeClock(net.clock.now_us)
    for name in ("cora", *stopped):
        net.stop(name)
    advance_time(net)
    for name in list(net.members):
        net.stop(name)
    net.start("cora", before_deadline)
    cast_ballots(net, poll, cora=choice)
    net.stop("cora")
    for name in names:
        net.start(name)
    sync_all(net)
    advance_time(net, 12)
    assert get_poll(net, poll)["is_final"]


@pytest.mark.parametrize(("stopped", "extension_ms"), [((), 0), (("bert",), 2_000)])
def test_backdated_ballot_does_not_count(net: InMemoryCoop, stopped: tuple[str, ...], extension_ms: int) -> None:
    poll = open_tied_poll(net, extension_ms)
    vote_unseen(net, poll, *stopped)
    assert get_vote_counts(net, poll) == (1, 1, 0)


def test_backdated_change_leaves_the_earlier_ballot(net: InMemoryCoop) -> None:
    poll = open_tied_poll(net)
    cast_ballots(net, poll, cora="no")
    vote_unseen(net, poll)
    assert get_vote_counts(net, poll) == (1, 2, 0)


def test_ballot_counts_and_extends_the_poll_if_the_others_were_off(net: InMemoryCoop) -> None:
    poll = open_tied_poll(net, 2_000)
    vote_unseen(net, poll, "anna", "bert")
    assert get_vote_counts(net, poll) == (2, 1, 0)
    assert {part.fields["count_index"] for part in get_sent_statements(net, BALLOT_LIST)} == {0, 1, 2}


def test_ballot_counts_if_the_only_running_teller_was_out_of_reach(net: InMemoryCoop) -> None:
    poll = open_tied_poll(net)
    net["bert"].context.consensus.attendance.is_isolated = True
    vote_unseen(net, poll, "anna")
    assert get_vote_counts(net, poll) == (2, 1, 0)


def test_one_of_two_tellers_cannot_strike_the_others_ballot(net: InMemoryCoop) -> None:
    net.create_coop("anna", "cora")
    poll = open_poll(net)
    cast_ballots(net, poll, anna="yes")
    vote_unseen(net, poll, choice="no")
    assert get_vote_counts(net, poll) == (1, 1, 0)


def test_rules_version_1_knows_no_attendance(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    set_initial_policy(monkeypatch, {"rules_version": 1})
    poll = open_tied_poll(net)
    [fields] = ballot_timeliness.encode_list_parts([], poll=bytes.fromhex(poll), count_index=0)
    data = sign_statement(net["bert"], BALLOT_LIST, attended=True, **fields)
    assert net["anna"].ingest(ItemKind.STATEMENT, data)[0].reason is RejectionReason.WRONG_SHAPE
    vote_unseen(net, poll)
    assert get_vote_counts(net, poll) == (2, 1, 0)


def test_list_that_a_fast_clock_has_published_early_is_replaced(net: InMemoryCoop) -> None:
    net.create_coop(*THREE)
    poll = open_poll(net)
    cast_ballots(net, poll, cora="yes")
    net.stop("cora")
    net.start("cora", FakeClock(net.clock.now_us + 3_600 * 10**6))
    sync_all(net)
    advance_time(net, 0)
    assert get_sent_statements(net, BALLOT_LIST)
    net.stop("cora")
    net.stop("anna")
    net.start("cora")
    cast_ballots(net, poll, bert="no")
    net.stop("bert")
    net.stop("cora")
    net.start("anna")
    advance_time(net)
    net.start("bert")
    net.start("cora")
    sync_all(net)
    advance_time(net, 12)
    assert get_vote_counts(net, poll) == (1, 1, 0)


def test_list_that_a_key_change_has_voided_is_published_again(net: InMemoryCoop) -> None:
    net.create_coop(*THREE)
    poll = open_poll(net)
    cast_ballots(net, poll, anna="yes", bert="no")
    net.stop("cora")
    net.start("cora", FakeClock(net.clock.now_us + 3_600 * 10**6))
    sync_all(net)
    advance_time(net, 0)
    assert get_sent_statements(net, BALLOT_LIST)
    net.stop("cora")
    net.start("cora")
    sync_all(net)
    advance_time(net, 0)
    net.run_operation("cora", rpc(RotateKey))
    advance_time(net, 0)
    net.stop("anna")  # She forgets the list, while the others still have it in memory.
    net.start("anna")
    sync_all(net)
    advance_time(net, 12)
    assert get_poll(net, poll)["is_final"]
    assert get_vote_counts(net, poll) == (1, 1, 0)
