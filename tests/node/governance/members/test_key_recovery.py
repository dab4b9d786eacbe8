"""Tests for recovering a membership after its keys are lost or stolen."""

from __future__ import annotations

from dataclasses import replace

import pytest

from coopnode.common import config
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.node.governance.members.rpc_schemas import CreateCoop, GetKey, RotateKey
from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.rpc_schemas import DismissOtherCopy, GetStatus, SetProfile
from coopnode.node.state import fork_report, keystore
from coopnode.node.state.publisher import RECOVER_SINCE_KEY, PublisherPhase
from coopnode.protocol.p2p.items import ItemKind
from tests.support.key_recovery import start_recovery
from tests.support.members import InMemoryCoop, create_data_dir
from tests.support.randomness import seeded_random_bytes
from tests.support.rpc import rpc
from tests.support.voting import (
    advance_time,
    assert_chain_consistent,
    assert_quiescent,
    cast_ballots,
    get_coop_state,
    get_poll,
    open_poll,
    sync_all,
)

pytestmark = pytest.mark.batch

FIVE = ("anna", "bert", "cora", "dora", "emil")


@pytest.fixture
def five_members(net: InMemoryCoop) -> InMemoryCoop:
    net.create_coop(*FIVE)
    return net


def propose_rekey(net: InMemoryCoop, claim: str) -> str:
    """Propose a new key and return the poll ID once voting is open. The secret poll waits for a lost node at first."""
    poll = open_poll(net, "bert", title="New key for Anna", effect={"kind": "rekey", "statement": claim})
    while get_coop_state(net, "bert").polls[bytes.fromhex(poll)].due_ms is None:
        advance_time(net, 1)
    return poll


def approve_poll(net: InMemoryCoop, poll: str, *voters: str) -> str:
    cast_ballots(net, poll, **dict.fromkeys(voters, "yes"))
    advance_time(net)
    net.offline.clear()
    sync_all(net)
    state: str = get_poll(net, poll)["state"]
    return state


def get_alert_text(net: InMemoryCoop, name: str) -> str:
    return " ".join(alert["text"] for alert in net.run_operation(name, rpc(GetStatus))["alerts"])


def test_member_without_keys_is_recovered_by_vote(five_members: InMemoryCoop) -> None:
    five_members.publish_listings("anna", {"1": "Bread", "2": "Rolls"})
    five_members.run_operation("anna", lambda tx, context: context.publish_contact(tx, []))
    lost = five_members["anna"].member_id
    five_members.stop("anna")
    result = start_recovery(five_members, "new", lost)
    new = five_members["new"]
    assert not new.get_titles()
    assert (new.member_id, new.context.is_member) == (lost, False)
    assert five_members.run_operation("new", rpc(GetKey))["claim"] == result["claim"]
    poll = propose_rekey(five_members, result["claim"]["text"])
    view = get_poll(five_members, poll)
    assert view["effect"]["text"] == f"gives anna a new key with fingerprint {result['claim']['fingerprint']}"
    with pytest.raises(NodeError, match="have not approved your new key yet"):
        five_members.run_operation("new", rpc(CreateProposal), title="Let me in")
    assert approve_poll(five_members, poll, "bert", "cora", "dora", "emil") == "enacted"
    assert (new.context.is_member, new.phase) == (True, PublisherPhase.READY)
    assert new.get_titles() == {"1": "Bread", "2": "Rolls"}
    five_members.publish_listings("new", {"3": "Cake"})
    assert five_members["cora"].get_titles(new) == {"1": "Bread", "2": "Rolls", "3": "Cake"}
    advance_time(
        five_members, 8
    )  # a block must record the teller's return, since the lost node may have signed unknown votes
    cast_ballots(five_members, open_poll(five_members, "new"), new="yes")
    advance_time(five_members)
    sync_all(five_members)
    assert_chain_consistent(five_members)
    assert_quiescent(five_members)


@pytest.mark.parametrize(
    ("prices", "chosen", "currency"),
    [(["CAD", "MXN", "MXN"], "", "MXN"), ([], "", "USD"), (["EUR"], "", "EUR"), (["USD"], "CAD", "CAD")],
)
def test_member_recovered_by_vote_gets_their_currency_back(
    five_members: InMemoryCoop, prices: list[str], chosen: str, currency: str
) -> None:
    five_members.run_operation("anna", rpc(SetProfile), profile={"name": "anna", "country": "US"})
    for number, code in enumerate(prices):
        listing = {"title": "Bread", "price_minor": 400, "currency": code}
        five_members.run_operation("anna", rpc(AddListing), sku=str(number), listing=listing)
    five_members.run_operation("anna", lambda tx, context: context.publish_contact(tx, []))
    lost = five_members["anna"].member_id
    five_members.stop("anna")
    claim = start_recovery(five_members, "new", lost)["claim"]
    context = five_members["new"].context
    if chosen:
        config.update_setting(context.data_dir.config, "currency", chosen)
        context.config = replace(context.config, currency=chosen)
    approve_poll(five_members, propose_rekey(five_members, claim["text"]), "bert", "cora", "dora", "emil")
    assert context.config.currency == config.load_config(context.data_dir.config).currency == currency


def test_member_recovered_by_vote_asks_for_all_their_orders(five_members: InMemoryCoop) -> None:
    founded_ms = five_members.clock.now_us // 1_000
    five_members.clock.tick(10 * 24 * 60)
    five_members.publish_listings("anna", {"1": "Bread"})
    five_members.run_operation("anna", lambda tx, context: context.publish_contact(tx, []))
    lost = five_members["anna"].member_id
    five_members.stop("anna")
    claim = start_recovery(five_members, "new", lost)["claim"]
    approve_poll(five_members, propose_rekey(five_members, claim["text"]), "bert", "cora", "dora", "emil")
    since_ms = five_members["new"].context.database.read(lambda tx: tx.meta.get_int(RECOVER_SINCE_KEY))
    assert 0 < since_ms < founded_ms


def test_new_sheet_from_a_recovery_by_vote_recovers_the_membership(five_members: InMemoryCoop) -> None:
    net = five_members
    net.publish_listings("anna", {"1": "Bread"})
    lost = net["anna"].member_id
    net.stop("anna")
    result = start_recovery(net, "new", lost)
    approve_poll(net, propose_rekey(net, result["claim"]["text"]), "bert", "cora", "dora", "emil")
    net.stop("new")
    start_recovery(net, "newer", lost, recovery_key=result["recovery_key"], has_blocks=False)
    net.fetch_blocks("newer", "bert")
    net.offline.clear()
    sync_all(net)
    advance_time(net, 8)
    assert (net["newer"].phase, net["newer"].get_titles()) == (PublisherPhase.READY, {"1": "Bread"})


def test_owner_is_warned_of_takeover_and_voids_it_by_rotating(five_members: InMemoryCoop) -> None:
    anna = five_members["anna"].member_id
    result = start_recovery(five_members, "thief", anna)
    poll = propose_rekey(five_members, result["claim"]["text"])
    assert "POSSIBLE TAKEOVER OF YOUR MEMBERSHIP" in get_alert_text(five_members, "anna")
    assert get_alert_text(five_members, "bert") == "", "only anna is alerted"
    cast_ballots(five_members, poll, bert="yes", cora="yes", dora="yes", emil="yes")
    five_members.run_operation("anna", rpc(RotateKey))
    advance_time(five_members, 1)
    assert get_alert_text(five_members, "anna") == "", "the proposal is now harmless"
    advance_time(five_members)
    five_members.offline.clear()
    sync_all(five_members)
    assert get_poll(five_members, poll)["state"] == "void"
    assert not five_members["thief"].context.is_member
    assert five_members.run_operation("thief", rpc(GetKey))["state"] == "replaced"
    with pytest.raises(InvalidInputError, match="does not match any identity on the co-op's roster"):
        propose_rekey(five_members, result["claim"]["text"])


def create_key_conflict(net: InMemoryCoop) -> None:
    """Let anna and a thief with a copy of her keys rotate at the same time."""
    anna = net["anna"].context
    stolen = keystore.rotate_keys(anna.keys, 5, seeded_random_bytes("thief"))
    net.offline.add("anna")
    net.run_operation("anna", rpc(RotateKey))
    net.offline.clear()
    net.submit_items("bert", None, ItemKind.IDENTITY, anna.keys.identity_log[-1], stolen.identity_log[-1])
    net.connect("anna")


def test_vote_resolves_conflicting_rotations(five_members: InMemoryCoop) -> None:
    create_key_conflict(five_members)
    assert "Someone else has your keys" in get_alert_text(five_members, "anna")
    with pytest.raises(NodeError, match="a normal rotation cannot resolve"):
        five_members.run_operation("anna", rpc(RotateKey))
    view = five_members.run_operation("anna", rpc(GetKey))
    assert view["state"] == "contested"
    poll = propose_rekey(five_members, view["claim"]["text"])
    assert approve_poll(five_members, poll, "bert", "cora", "dora", "emil") == "enacted"
    assert (five_members.run_operation("anna", rpc(GetKey))["state"], get_alert_text(five_members, "anna")) == (
        "valid",
        "",
    )
    five_members.publish_listings("anna", {"1": "Bread"})
    assert five_members["bert"].get_titles(five_members["anna"]) == {"1": "Bread"}


def test_recovery_key_resolves_conflict_without_vote(net: InMemoryCoop) -> None:
    _, recovery = create_data_dir(net.path / "anna", "anna", port=8420)
    net.start("anna")
    net.run_operation("anna", rpc(CreateCoop), name="North", charter="fast")
    for name in FIVE[1:]:
        net.create_member(name)
        net.join(name, net.create_invitation("anna"))
        net.sync_blocks()
    sync_all(net)
    create_key_conflict(net)
    net.run_operation("anna", rpc(RotateKey), recovery_key=keystore.format_recovery_key(recovery))
    advance_time(net)
    assert get_alert_text(net, "anna") == str(fork_report.OTHER_COPY_ALERT), "the other copy may have been ours"
    net.run_operation("anna", rpc(DismissOtherCopy))
    assert (net.run_operation("anna", rpc(GetKey))["state"], get_alert_text(net, "anna")) == ("valid", "")
    net.publish_listings("anna", {"1": "Bread"})
    assert net["bert"].get_titles(net["anna"]) == {"1": "Bread"}


def test_invalid_recovery_request_gives_clear_error(five_members: InMemoryCoop) -> None:
    with pytest.raises(NotFoundError, match="No member is named"):
        start_recovery(five_members, "new", bytes(20))
    with pytest.raises(NodeError, match="key claim is invalid or incomplete"):
        propose_rekey(five_members, "coopnode-key:abc")


def test_recovery_key_alone_restores_membership(net: InMemoryCoop) -> None:
    """The machine and all backups are lost. Each recovery key works once and yields the next."""
    _, seed = create_data_dir(net.path / "anna", "anna", port=8420)
    net.start("anna")
    net.run_operation("anna", rpc(CreateCoop), name="North", charter="fast")
    for name in FIVE[1:]:
        net.create_member(name)
        net.join(name, net.create_invitation("anna"))
        net.sync_blocks()
    sync_all(net)
    net.publish_listings("anna", {"1": "Bread"})
    net.run_operation("anna", rpc(RotateKey))
    lost = net["anna"].member_id
    recovery_key = keystore.format_recovery_key(seed)
    for number in range(2):
        name = ("anna", "new", "newer")[number]
        net.publish_listings(name, {f"{number}": "Rolls"})
        net.stop(name)
        with pytest.raises(NodeError, match="does not belong to this member"):
            start_recovery(net, f"thief {number}", lost, recovery_key=keystore.format_recovery_key(bytes(32)))
        net.stop(f"thief {number}")
        new = ("new", "newer")[number]
        result = start_recovery(net, new, lost, recovery_key=recovery_key)
        recovery_key = result["recovery_key"]
        assert result["claim"] is None
        net.offline.clear()
        sync_all(net)
        advance_time(net, 8)
        assert (net[new].context.is_member, net[new].phase) == (True, PublisherPhase.READY)
    net.publish_listings("newer", {"3": "Cake"})
    assert net["cora"].get_titles(net["newer"]) == {"0": "Rolls", "1": "Rolls", "3": "Cake"}
    cast_ballots(net, open_poll(net, "newer"), newer="yes")
    advance_time(net)
    sync_all(net)
    assert_chain_consistent(net)
