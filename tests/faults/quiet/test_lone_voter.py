"""A quiet attacker who is a member, under the default charter: Anna must not gain from the others' silence."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.node.governance.members.rpc_schemas import CallToReconvene, CreateInvitation, SupportMember
from coopnode.node.governance.rpc_schemas import CreateProposal, SecondProposal
from coopnode.node.runtime.backups import holder
from coopnode.node.runtime.backups.stores import rank_members
from coopnode.node.state import keystore
from coopnode.node.state.charter_presets import CHARTER_PRESETS
from coopnode.protocol.backups import MAX_NUMBER, format_name
from coopnode.protocol.p2p.backup_messages import AppendOutcome
from tests.node.governance.admissions import get_status, invite
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.support.voting import advance_time, cast_ballots, get_coop_state, get_poll, sync_all


@pytest.fixture
def net(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[InMemoryCoop]:
    monkeypatch.setitem(CHARTER_PRESETS, "fast", CHARTER_PRESETS["worker"])
    coop = InMemoryCoop(tmp_path)
    coop.create_coop("anna", "bert")
    yield coop
    coop.close()


def wait_days(net: InMemoryCoop, days: int) -> None:
    for _ in range(days):
        net.clock.tick(24 * 60)
        advance_time(net, 4)


def propose(net: InMemoryCoop, **effect: Any) -> str:
    poll: str = net.run_operation("anna", rpc(CreateProposal), title="Housekeeping", effect=effect)["id"]
    advance_time(net, 4)
    return poll


def go_on_without_bert(net: InMemoryCoop) -> None:
    wait_days(net, 2)
    net.stop("bert")
    net.run_operation("anna", rpc(CallToReconvene))
    wait_days(net, 31)
    assert get_coop_state(net).active == (net["anna"].member_id,)


def bring_bert_back(net: InMemoryCoop) -> None:
    net.start("bert")
    sync_all(net)
    advance_time(net, 5)


def test_one_yes_does_not_change_a_policy(net: InMemoryCoop) -> None:
    poll = propose(net, kind="set_parameter", name="fee_bp", value=100)
    net.run_operation("bert", rpc(SecondProposal), proposal=poll)
    wait_days(net, 8)
    cast_ballots(net, poll, anna="yes")
    wait_days(net, 9)
    assert get_poll(net, poll)["state"] == "rejected"


@pytest.mark.on_file
@pytest.mark.parametrize("has_passed", [False, True])
def test_returning_member_voids_their_expulsion(net: InMemoryCoop, has_passed: bool) -> None:
    go_on_without_bert(net)
    poll = propose(net, kind="expel", member="bert")
    if has_passed:
        wait_days(net, 22)
        cast_ballots(net, poll, anna="yes")
        wait_days(net, 9)
    bring_bert_back(net)
    assert get_poll(net, poll)["state"] == "void"
    assert get_coop_state(net).is_active(net["bert"].member_id)


@pytest.mark.on_file
def test_returning_member_keeps_their_keys(net: InMemoryCoop) -> None:
    bert = net["anna"].context.require_coop().identities[net["bert"].member_id]
    go_on_without_bert(net)
    keys, _ = keystore.generate_claim_keys(bert.log, bert.current.epoch + 1, net.fresh_random_bytes)
    poll = propose(net, kind="rekey", member=bert.member_id.hex(), statement=keys.identity_log[-1].hex())
    wait_days(net, 4)
    cast_ballots(net, poll, anna="yes")
    bring_bert_back(net)
    wait_days(net, 9)
    assert get_poll(net, poll)["state"] == "void"
    assert get_coop_state(net).members[bert.member_id].key == bert.current.key


@pytest.mark.on_file
@pytest.mark.parametrize(("does_return", "status"), [(False, "active"), (True, "newcomer")])
def test_sole_voters_support_lasts_until_another_returns(net: InMemoryCoop, does_return: bool, status: str) -> None:
    go_on_without_bert(net)
    invite(net, "eve", by="anna")
    if does_return:
        bring_bert_back(net)
    wait_days(net, 31)
    assert get_status(net, "eve") == status


def test_only_the_founders_invitation_on_the_first_day_suffices(net: InMemoryCoop) -> None:
    invite(net, "cora", by="anna")
    invite(net, "eve", by="bert")
    wait_days(net, 1)
    invite(net, "fay", by="anna")
    invite(net, "dora", by="anna")
    net.run_operation("bert", rpc(SupportMember), member="dora")
    wait_days(net, 2)
    assert [get_status(net, name) for name in ("cora", "dora", "eve", "fay")] == ["active"] * 2 + ["newcomer"] * 2
    created = net.run_operation("eve", rpc(CreateInvitation), endpoints=["https://eve.example"])
    assert "admits nobody" in str(created["warning"])


def test_unsupported_newcomers_leave_room_for_backups(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(holder, "MAX_OWNERS", 2)
    for name in ("eve", "fay"):
        invite(net, name, by="bert")
    log = format_name(0, MAX_NUMBER, bytes(4))
    outcomes = [
        holder.append(net["anna"].context, net[name].member_id, log, 0, b"x") for name in ("eve", "fay", "bert")
    ]
    assert outcomes == [AppendOutcome.STORED, AppendOutcome.FULL, AppendOutcome.STORED]


def test_unsupported_newcomers_are_the_last_to_hold_backups(net: InMemoryCoop) -> None:
    for name in ("cora", "dora"):
        invite(net, name, by="anna")
    wait_days(net, 31)
    for name in ("eve", "fay", "gus"):
        invite(net, name, by="anna")
    voters = set(get_coop_state(net).active)
    for owner_id in voters:
        assert set(rank_members(get_coop_state(net), owner_id)[:3]) == voters - {owner_id}
