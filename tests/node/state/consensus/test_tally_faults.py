"""Tests that timely ballots are counted when tellers are offline or Byzantine."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable

import pytest

from coopnode.node.governance.rpc_schemas import GetProposal
from coopnode.protocol.governance import ballot_timeliness, statements
from coopnode.protocol.p2p.items import GossipItem, ItemKind
from tests.support.members import InMemoryCoop, decode_statement, sign_statement
from tests.support.rpc import rpc
from tests.support.voting import advance_time, cast_ballots, open_poll, run_poll

pytestmark = pytest.mark.batch

FIVE = ("anna", "bert", "carl", "dora", "eric")


def test_late_ballots_count_when_preliminary_tally_was_missed(net: InMemoryCoop) -> None:
    """A preliminary tally is due before closing. Members keep voting until a block records it."""
    net.create_coop(*FIVE)
    run_poll(
        net,
        dict.fromkeys(FIVE, "yes"),
        title="Late",
        effect={"kind": "set_parameter", "name": "poll_extension_ms", "value": 5_000},
    )
    poll = open_poll(net, window_ms=10_000)
    cast_ballots(net, poll, anna="no")
    for name in FIVE[2:]:
        net.stop(name)
    advance_time(net, 7)  # the preliminary tally is due, but its block has no quorum
    cast_ballots(net, poll, bert="yes")
    advance_time(net, 5)
    for name in FIVE[2:]:
        net.start(name)
        net.connect(name)
    advance_time(net, 15)
    view = net.run_operation("carl", rpc(GetProposal), proposal=poll)
    assert (view["state"], view["tally"]["voters"]) == ("rejected", 2)


def tally_with_byzantine_teller(
    net: InMemoryCoop, lists: Callable[[list[bytes], str, int], Iterable[bytes]]
) -> tuple[str, int]:
    """Run a poll in which the teller dora sends a new ballot list every second. Return (state, voters).

    `lists(ballots, recipient, revision)` gives each list; recipients do not relay it. The first block proposals are
    dropped to prolong the attack.
    """
    net.create_coop(*FIVE)
    advance_time(net, 2)
    poll = open_poll(net)
    cast_ballots(net, poll, anna="yes", bert="yes")
    dora = net["dora"]
    poll_id = bytes.fromhex(poll)
    net.stop("dora")
    ballots = [
        stored.item_id
        for stored in net["anna"].context.database.read(lambda tx: tx.gossip_items.list_by_topic(poll_id))
    ]
    revision = 0

    def is_lost(source: str, target: str, item: GossipItem) -> bool:
        return item.author == dora.member_id or (revision < 4 and decode_statement(item).kind == statements.BLOCK)

    net.is_lost = is_lost
    for revision in range(14):
        for name in net.get_online_names():
            for part in ballot_timeliness.encode_list_parts(
                lists(ballots, name, revision), poll=poll_id, count_index=0
            ):
                net.submit_items(
                    name,
                    None,
                    ItemKind.STATEMENT,
                    sign_statement(dora, statements.BALLOT_LIST, revision=revision, **part),
                )
        advance_time(net, 1)
    view = net.run_operation("carl", rpc(GetProposal), proposal=poll)
    return view["state"], view["tally"]["voters"]


def test_teller_changing_its_list_does_not_stall_tally(net: InMemoryCoop) -> None:
    def lists(ballots: list[bytes], name: str, revision: int) -> list[bytes]:
        return ballots[: revision % 2] if name == "bert" else ballots[revision % 2 :]

    assert tally_with_byzantine_teller(net, lists) == ("enacted", 2)


def test_lists_based_on_a_changing_list_are_resent_in_full(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ballot_timeliness, "BALLOT_LIST_PART_IDS", 1)

    def lists(ballots: list[bytes], name: str, revision: int) -> list[bytes]:
        return [*ballots, hashlib.sha256(b"%d" % revision).digest()]

    assert tally_with_byzantine_teller(net, lists) == ("enacted", 2)
    sent_statements = {item.item_id: decode_statement(item) for item in net.sent if item.kind is ItemKind.STATEMENT}
    for name in net.get_online_names():
        own = [
            statement
            for statement in sent_statements.values()
            if (statement.kind, statement.member_id) == ("ballot_list", net[name].member_id)
        ]
        assert ["base" in statement.fields for statement in own[:2]] == [True, False]
        assert not any("base" in statement.fields for statement in own[2:])


def test_restored_teller_recovers_ballots_missing_from_its_list(net: InMemoryCoop) -> None:
    """All three tellers must sign. Peers that see ballots missing from its list send them to it."""
    three = FIVE[:3]
    net.create_coop(*three)
    advance_time(net, 2)
    poll = open_poll(net, window_ms=20_000)
    net.back_up("carl", "backup")
    net.start("carl")
    net.connect("carl")
    cast_ballots(net, poll, **dict.fromkeys(three, "yes"))
    # Deliver ballot lists but drop block proposals.
    net.is_lost = lambda source, target, item: decode_statement(item).kind == statements.BLOCK
    advance_time(net, 21)
    net.stop("carl")
    net.restore("carl", "backup")
    net.start("carl")
    net.connect("carl")
    net.is_lost = lambda source, target, item: False
    advance_time(net, 60)
    view = net.run_operation("anna", rpc(GetProposal), proposal=poll)
    assert (view["state"], view["tally"]["voters"]) == ("enacted", 3)
