"""A working node replaces its lost recovery sheet in place, under the default charter."""

from __future__ import annotations

import dataclasses
import os
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from coopnode.common.errors import NodeError
from coopnode.node.governance.audit import audit_chain
from coopnode.node.governance.members.rpc_schemas import (
    GetKey,
    GetRecoverySheet,
    ReplaceRecoverySheet,
    RotateKey,
    SetKeyPassphrase,
)
from coopnode.node.governance.procedure.rpc_schemas import GiveProxy
from coopnode.node.governance.rpc_schemas import CreateProposal, RekeyEffect, SecondProposal
from coopnode.node.p2p.outdated_peers import is_left_behind, withhold_unverifiable
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.node.state import keystore, suspect_threads
from coopnode.node.state.charter_presets import CHARTER_PRESETS
from coopnode.node.state.context import open_context
from coopnode.node.state.publisher import NUMBER_SERIES_KEY, PublisherPhase
from coopnode.node.state.vault import derive_secret
from coopnode.protocol.catalog.head import decode_head
from coopnode.protocol.crypto.encryption import derive_backup_secret, derive_encryption_public_key
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.limits import EPOCHS_PER_ERA
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.messages import DeltaResponse, PushMessage, TrieResponse, WireMessage
from tests.support.key_recovery import start_recovery
from tests.support.members import InMemoryCoop, MemberNode, make_environment, sign_contact
from tests.support.rpc import rpc
from tests.support.voting import advance_time, assert_chain_consistent, cast_ballots, get_coop_state, sync_all

pytestmark = pytest.mark.batch

NAMES = ("anna", "bert", "cora", "dora", "emil")


def found_coop(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, size: int, rules_version: int = 2) -> None:
    preset = CHARTER_PRESETS["worker"]
    monkeypatch.setitem(
        CHARTER_PRESETS, "fast", replace(preset, policy={**preset.policy, "rules_version": rules_version})
    )
    net.create_coop(*NAMES[:size])
    net.publish_listings("anna", {"1": "Bread"})


def wait_days(net: InMemoryCoop, days: int) -> None:
    """Let time pass, and run the nodes whenever a count is due."""
    end_ms = net.clock.now_us // 1_000 + days * DAY_MS
    while (now_ms := net.clock.now_us // 1_000) < end_ms:
        state = get_coop_state(net, net.get_online_names()[0])
        stops = [poll.due_ms + 60_000 for poll in state.polls.values() if poll.due_ms and poll.due_ms >= now_ms]
        if len(state.tellers) == 1:  # It would take a longer step for a wrong clock.
            stops.append(now_ms + DAY_MS - 1)
        net.clock.now_us = min([end_ms, *stops]) * 1_000
        net.run_checks()


def ask_for_sheet(net: InMemoryCoop, name: str = "anna", **fields: Any) -> str:
    recovery_key: str = net.run_operation(name, rpc(ReplaceRecoverySheet), **fields)["recovery_key"]
    advance_time(net, 1)
    return recovery_key


def get_old_key(net: InMemoryCoop, name: str = "anna") -> str:
    return keystore.format_recovery_key(net.recovery_seeds[name])


def get_alerts(net: InMemoryCoop, name: str = "anna") -> list[dict[str, Any]]:
    return list(net.run_operation(name, rpc(GetStatus))["alerts"])


def get_alert_codes(net: InMemoryCoop, name: str = "anna") -> list[str]:
    return [alert["code"] for alert in get_alerts(net, name)]


def get_poll_id(net: InMemoryCoop) -> str:
    (poll_id,) = get_coop_state(net, "bert").polls
    return poll_id.hex()


def is_in_effect(net: InMemoryCoop, recovery_key: str, name: str = "anna") -> bool:
    """Return whether every online node takes this for the member's recovery key."""
    member_id = net[name].member_id
    identities = [net[other].context.require_coop().identities[member_id] for other in net.get_online_names()]
    expected = keystore.hash_recovery_key(keystore.parse_recovery_key(recovery_key))
    return all(identity.current.next_hash == expected for identity in identities)


def assert_shop_goes_on(net: InMemoryCoop, name: str = "anna") -> None:
    sku = str(net.clock.now_us)
    net.publish_listings(name, {sku: "Cake"})
    assert (net[name].phase, net.run_operation(name, rpc(GetKey))["state"]) == (PublisherPhase.READY, "valid")
    assert all(sku in net[other].get_titles(net[name]) for other in net.get_online_names())


@pytest.mark.parametrize(("size", "days"), [(1, 10), (5, 31)])
def test_unopposed_request_passes_while_the_shop_goes_on(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, size: int, days: int
) -> None:
    found_coop(net, monkeypatch, size)
    context = net["anna"].context
    keys = context.keys
    secret = derive_secret(context.keys, "order link")
    new_key = ask_for_sheet(net)
    backup_secret = derive_backup_secret(keystore.parse_recovery_key(new_key))
    assert context.keys.backup_recipients == (derive_encryption_public_key(backup_secret), keys.backup_key)
    assert_shop_goes_on(net)
    wait_days(net, days - 1)
    assert is_in_effect(net, get_old_key(net))
    assert get_alert_codes(net) == ["sheet_pending"]
    assert "takes effect by" in net.run_operation("anna", rpc(GetKey))["sheet_notice"]
    invitation = net.create_invitation("anna")
    wait_days(net, 3)
    assert is_in_effect(net, new_key)
    assert get_alerts(net) == []
    assert_shop_goes_on(net)
    assert (context.keys.signing_seed, derive_secret(context.keys, "order link")) == (
        keys.signing_seed,
        secret,
    )
    assert context.database.read(lambda tx: tx.meta.get(NUMBER_SERIES_KEY)) is None
    context.write(suspect_threads.record_recovered_message, b"order", context.env.now_ms())
    assert not context.database.read(suspect_threads.is_suspect, b"order")
    assert not get_coop_state(net).members.absences, "silence was all that was asked of the others"
    net.create_member("finn")
    net.join("finn", invitation)
    advance_time(net, 3)
    assert get_coop_state(net).is_member(net["finn"].member_id), "the switch voids no invitation"
    assert_chain_consistent(net)


def test_only_the_new_sheet_works_after_a_vote(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    found_coop(net, monkeypatch, 3)
    old_keys = net["anna"].context.keys
    new_key = ask_for_sheet(net)
    wait_days(net, 4)
    cast_ballots(net, get_poll_id(net), bert="yes", cora="yes")
    wait_days(net, 7)
    assert is_in_effect(net, new_key)
    for operation in (GetRecoverySheet, RotateKey):
        with pytest.raises(NodeError, match="recovery key"):
            net.run_operation("anna", rpc(operation), recovery_key=get_old_key(net))
    random_bytes = net.fresh_random_bytes
    finder = keystore.recover_keys(old_keys, old_keys.identity, random_bytes, net.recovery_seeds["anna"], bytes(32))
    net.submit_items("bert", None, ItemKind.IDENTITY, finder.identity_log[-1])
    advance_time(net, 1)
    assert is_in_effect(net, new_key)
    assert_shop_goes_on(net)
    net.run_operation("anna", rpc(RotateKey))
    advance_time(net, 1)
    assert_shop_goes_on(net)
    assert is_in_effect(net, net.run_operation("anna", rpc(RotateKey), recovery_key=new_key)["recovery_key"])


def test_node_with_a_passphrase_switches_although_it_was_off(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    def start() -> None:
        env = make_environment(net.clock, f"anna at {net.clock.now_us}")
        net.members["anna"] = MemberNode(*open_context(net.get_data_dir("anna"), env, "secret"), net.clock)

    monkeypatch.setattr(keystore, "ARGON2_KIB", 64)
    found_coop(net, monkeypatch, 4)
    net.run_operation("anna", rpc(SetKeyPassphrase), new_passphrase="secret")
    with pytest.raises(keystore.WrongPassphraseError):
        ask_for_sheet(net)
    new_key = ask_for_sheet(net, passphrase="secret")
    net.stop("anna")
    wait_days(net, 34)
    start()
    with pytest.raises(NodeError, match="may have taken effect meanwhile"):
        net.run_operation("anna", rpc(RotateKey), passphrase="secret")
    sync_all(net)
    assert is_in_effect(net, new_key)
    advance_time(net, 1)
    net.stop("anna")
    start()
    assert keystore.is_current_recovery_key(net["anna"].context.keys, keystore.parse_recovery_key(new_key))
    assert keystore.is_encrypted(net.get_data_dir("anna").keys)
    sync_all(net)
    assert get_alerts(net) == []
    assert_shop_goes_on(net)


def test_request_waits_for_a_partner_who_is_away(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    found_coop(net, monkeypatch, 2)
    net.stop("bert")
    new_key = ask_for_sheet(net)
    wait_days(net, 30)
    assert "waiting for the other members' nodes" in get_alerts(net)[0]["text"]
    assert_shop_goes_on(net)
    net.start("bert")
    sync_all(net)
    wait_days(net, 33)
    assert is_in_effect(net, new_key)


def test_under_version_1_a_second_is_enough_in_a_small_coop(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    found_coop(net, monkeypatch, 3, rules_version=1)
    new_key = ask_for_sheet(net)
    (alert,) = get_alerts(net)
    assert "to be seconded" in alert["text"]
    net.run_operation("bert", rpc(SecondProposal), proposal=alert["proposal"])
    wait_days(net, 12)
    assert is_in_effect(net, new_key)
    assert_shop_goes_on(net)


@pytest.mark.parametrize("rules_version", [1, 2])
def test_member_without_a_vote_gets_a_sheet(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, rules_version: int
) -> None:
    found_coop(net, monkeypatch, 2, rules_version)
    wait_days(net, 20)
    net.create_member("cora")
    net.join("cora", net.create_invitation("anna"))
    sync_all(net)
    new_key = ask_for_sheet(net, "cora")
    if rules_version == 1:
        assert get_alert_codes(net, "cora") == ["sheet_needs_proposer"]
        effect = {"kind": "rekey", "statement": net.run_operation("cora", rpc(GetKey))["claim"]["text"]}
        proposal = net.run_operation("anna", rpc(CreateProposal), title="Cora's sheet", effect=effect)
        net.run_operation("bert", rpc(SecondProposal), proposal=proposal["id"])
    wait_days(net, 4)
    assert get_alert_codes(net, "cora") == ["sheet_pending"]
    cast_ballots(net, get_poll_id(net), bert="yes", anna="yes")
    wait_days(net, 7)
    assert is_in_effect(net, new_key, "cora")


def test_rejected_request_is_reported_and_not_repeated(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    found_coop(net, monkeypatch, 2)
    ask_for_sheet(net)
    wait_days(net, 20)
    cast_ballots(net, get_poll_id(net), bert="no")
    wait_days(net, 13)
    assert is_in_effect(net, get_old_key(net))
    assert (get_alert_codes(net), get_coop_state(net).polls) == (["sheet_refused"], {})
    old_backup_key = derive_encryption_public_key(derive_backup_secret(keystore.parse_recovery_key(get_old_key(net))))
    net.stop("anna")
    assert net.start("anna").context.keys.backup_recipients == (old_backup_key,), "it may have been an intruder's"
    sync_all(net)
    net.run_operation("anna", rpc(RotateKey))
    advance_time(net, 5)
    assert (get_alert_codes(net), get_coop_state(net).polls) == (["sheet_refused"], {}), "a rotation does not revive it"
    ask_for_sheet(net)
    assert get_alert_codes(net) == ["sheet_pending"]


@pytest.mark.parametrize("days", [0, 5])
def test_second_request_and_a_rotation_leave_the_latest_sheet(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, days: int
) -> None:
    found_coop(net, monkeypatch, 1)
    ask_for_sheet(net)
    wait_days(net, days)
    new_key = ask_for_sheet(net)
    advance_time(net, 2)
    net.run_operation("anna", rpc(RotateKey))
    advance_time(net, 2)
    assert get_alert_codes(net) == ["sheet_pending"]
    assert len(get_coop_state(net).polls) == 1, "the earlier ones are withdrawn"
    wait_days(net, 9)
    assert is_in_effect(net, get_old_key(net))
    wait_days(net, 2)
    assert is_in_effect(net, new_key)


def test_disk_image_from_before_the_request_sells_and_says_so(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    found_coop(net, monkeypatch, 4)
    net.back_up("anna", "image")
    net.start("anna")
    sync_all(net)
    new_key = ask_for_sheet(net)
    wait_days(net, 4)
    cast_ballots(net, get_poll_id(net), bert="yes", cora="yes")
    wait_days(net, 7)
    net.stop("anna")
    net.restore("anna", "image")
    net.start("anna")
    sync_all(net)
    advance_time(net, 2)
    assert "sheet_outdated" in get_alert_codes(net)
    assert is_in_effect(net, new_key)
    assert not get_coop_state(net).polls, "the lost sheet is not asked back"
    assert_shop_goes_on(net)


@pytest.mark.parametrize(("rules_version", "result"), [(1, "rejected"), (2, "withdrawn")])
def test_canceled_request_does_not_pass(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, rules_version: int, result: str
) -> None:
    found_coop(net, monkeypatch, 1, rules_version)
    context = net["anna"].context
    recipients = context.keys.backup_recipients
    ask_for_sheet(net)
    wait_days(net, 5)
    context.write_offline(context.cancel_sheet_request)
    net.stop("anna")
    assert net.start("anna").context.keys.backup_recipients == recipients
    wait_days(net, 8)
    assert [outcome.result for outcome in get_coop_state(net).outcomes.values()] == [result]
    assert is_in_effect(net, get_old_key(net))
    assert get_alert_codes(net) == ["sheet_refused"]


def test_canceled_sheet_opens_no_backup_although_members_pass_it(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    found_coop(net, monkeypatch, 4, rules_version=1)
    context = net["anna"].context
    recipients = context.keys.backup_recipients
    new_key = ask_for_sheet(net)
    net.run_operation("bert", rpc(SecondProposal), proposal=get_alerts(net)[0]["proposal"])
    wait_days(net, 4)
    cast_ballots(net, get_poll_id(net), bert="yes", cora="yes", dora="yes")
    context.write_offline(context.cancel_sheet_request)
    sync_all(net)
    assert any("`coopnode key rotate` now" in alert["text"] for alert in get_alerts(net))
    wait_days(net, 8)
    assert is_in_effect(net, new_key)
    net.stop("anna")
    assert net.start("anna").context.keys.backup_recipients == recipients
    assert "sheet_outdated" in get_alert_codes(net)


# Thieves


@pytest.mark.parametrize("rules_version", [1, 2])
def test_owner_sees_the_request_of_a_stolen_copy_and_voids_it(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, rules_version: int
) -> None:
    found_coop(net, monkeypatch, 4, rules_version)
    net.back_up("anna", "thief")
    net.start("thief")
    sync_all(net)
    ask_for_sheet(net, "thief")
    if rules_version == 1:
        net.run_operation("bert", rpc(SecondProposal), proposal=get_alerts(net, "thief")[0]["proposal"])
    wait_days(net, 4)
    if rules_version == 2:
        with pytest.raises(NodeError, match="recused"):
            cast_ballots(net, get_poll_id(net), thief="yes")
    cast_ballots(net, get_poll_id(net), bert="yes", cora="yes")
    net.stop("thief")
    net.start("anna")
    sync_all(net)
    assert "Another copy of this node has asked for a new recovery sheet" in get_alerts(net)[0]["text"]
    own_key = net.run_operation("anna", rpc(RotateKey), recovery_key=get_old_key(net))["recovery_key"]
    wait_days(net, 8)
    assert is_in_effect(net, own_key)
    assert [outcome.result for outcome in get_coop_state(net).outcomes.values()] == ["void"]


def test_owner_voids_the_request_of_a_stolen_machine(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    found_coop(net, monkeypatch, 3)
    member_id = net["anna"].member_id
    ask_for_sheet(net)
    wait_days(net, 29)
    own_key = start_recovery(net, "new", member_id, recovery_key=get_old_key(net))["recovery_key"]
    net.stop("anna")  # The others refuse it from now on.
    net.offline.clear()
    sync_all(net)
    wait_days(net, 4)
    assert is_in_effect(net, own_key, "new")
    assert not get_coop_state(net, "bert").polls


def test_recovery_ends_a_request_made_on_the_owners_machine(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    found_coop(net, monkeypatch, 1)
    ask_for_sheet(net)
    own_key = net.run_operation("anna", rpc(RotateKey), recovery_key=get_old_key(net))["recovery_key"]
    wait_days(net, 12)
    assert is_in_effect(net, own_key)
    assert (get_alerts(net), get_coop_state(net).polls) == ([], {})


def test_thief_cannot_hold_back_the_recovery_with_a_ballot(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    """The thief votes in another poll, and stalls the co-op until both polls are due."""
    found_coop(net, monkeypatch, 2)
    member_id = net["anna"].member_id
    ask_for_sheet(net)
    wait_days(net, 12)
    other = net.run_operation("anna", rpc(CreateProposal), title="Open on Mondays?")["id"]
    net.run_operation("bert", rpc(SecondProposal), proposal=other)
    wait_days(net, 4)
    cast_ballots(net, other, anna="yes")
    net.stop("anna")
    wait_days(net, 8)
    own_key = start_recovery(net, "new", member_id, recovery_key=get_old_key(net))["recovery_key"]
    net.submit_items("bert", None, ItemKind.IDENTITY, net["new"].context.keys.identity_log[-1])
    wait_days(net, 9)
    net.offline.clear()
    sync_all(net)
    wait_days(net, 2)
    assert is_in_effect(net, own_key, "new")
    assert [outcome.result for outcome in get_coop_state(net, "bert").outcomes.values()] == ["void"]


def test_member_that_has_lost_its_database_keeps_its_id(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    found_coop(net, monkeypatch, 1)
    member_id = net["anna"].member_id
    data_dir = net.get_data_dir("anna")
    net.stop("anna")
    for file in data_dir.path.glob(f"{data_dir.database.name}*"):
        file.unlink()
    net.start("anna")
    ask_for_sheet(net)
    assert keystore.load_keys(data_dir.keys, None).identity.member_id == member_id


def test_new_sheet_comes_with_a_new_rotation_key(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    """The lost sheet opens old backups, and those of release 0.3 reveal the rotation key."""
    found_coop(net, monkeypatch, 1)
    revealed = net["anna"].context.keys.rotation_seed
    ask_for_sheet(net)
    wait_days(net, 11)
    net.stop("anna")
    keys = net.start("anna").context.keys
    with pytest.raises(NodeError, match="no longer valid"):
        keystore.rotate_keys(replace(keys, rotation_seed=revealed), 9, os.urandom)
    assert keystore.rotate_keys(keys, 9, os.urandom).identity.current.epoch == 9


def test_node_left_behind_gets_only_what_it_can_verify(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    found_coop(net, monkeypatch, 3)
    anna, bert, cora = (net[name].member_id for name in NAMES[:3])

    def count_relayed(
        sender: bytes, *, is_outdated: bool = True, is_stuck: bool = False, neighbors_hash: bytes = b""
    ) -> tuple[int, int]:
        """Return how many of anna's head and contact statement go to cora."""
        context = net["bert"].context
        coop = context.require_coop()
        if is_outdated:
            coop = replace(coop, state=dataclasses.replace(coop.state, versions={}))
        head, *_ = context.database.read(lambda tx: tx.gossip_items.list_by_kind(ItemKind.HEAD, anna))
        contact = sign_contact(net["anna"], "Anna", epoch=decode_head(head.data).version.epoch)
        slot = coop.state.policy_entries["rules_version"].slot if is_stuck else coop.state.slot
        connection: Any = SimpleNamespace(peer=cora, chain_slot=slot, neighbors_hash=neighbors_hash)

        def adapt(message: WireMessage) -> WireMessage:
            return withhold_unverifiable(coop, sender, message) if is_left_behind(coop.state, connection) else message

        push = adapt(PushMessage([head.data], [contact], []))
        assert isinstance(push, PushMessage)
        for response in (DeltaResponse(1, head.data, []), TrieResponse(1, head.data, b"", [])):
            assert (adapt(response) == response) is bool(push.heads)
        return len(push.heads), len(push.statements)

    ask_for_sheet(net)
    wait_days(net, 33)
    assert_shop_goes_on(net)
    assert count_relayed(bert) == (1, 1), "the signing key has not changed"
    net.run_operation("anna", rpc(RotateKey))
    assert_shop_goes_on(net)
    assert count_relayed(bert) == (0, 0)
    assert count_relayed(anna) == count_relayed(bert, is_outdated=False) == (1, 1)
    assert count_relayed(bert, is_outdated=False, is_stuck=True) == (0, 0), "a thief has announced the version"
    assert count_relayed(bert, is_outdated=False, is_stuck=True, neighbors_hash=bytes(32)) == (1, 1), "catching up"


@pytest.mark.parametrize("change", ["recovery", "rotation"])
def test_nodes_start_and_newcomers_join_after_a_further_key_change(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, change: str
) -> None:
    found_coop(net, monkeypatch, 2)
    new_key = ask_for_sheet(net, "bert")
    wait_days(net, 33)
    net.run_operation("bert", rpc(RotateKey), recovery_key=new_key if change == "recovery" else None)
    net.connect("bert")
    advance_time(net, 3)
    net.create_member("finn")
    net.join("finn", net.create_invitation("bert"))
    advance_time(net, 3)
    net.sync_blocks()
    slot = get_coop_state(net, "bert").slot
    for name in ("anna", "bert", "finn"):
        net.stop(name)
        assert net.start(name).context.require_state().slot == slot
        assert net[name].context.database.read(audit_chain, net[name].context.require_coop()).faults == []


def test_owner_is_told_that_the_old_sheet_works_until_its_replacement_is_recorded(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    found_coop(net, monkeypatch, 4)
    for name in NAMES[1:4]:
        net.stop(name)
    net.run_operation("anna", rpc(RotateKey), recovery_key=get_old_key(net))
    assert "old_sheet_valid" in get_alert_codes(net)
    assert "can still take over" in net.run_operation("anna", rpc(GetKey))["sheet_notice"]
    for name in NAMES[1:4]:
        net.start(name)
    sync_all(net)
    advance_time(net, 60)
    assert "old_sheet_valid" not in get_alert_codes(net)


def test_one_member_cannot_shorten_the_wait(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    found_coop(net, monkeypatch, 4)
    net.run_operation("dora", rpc(GiveProxy), holder=net["bert"].member_id.hex(), duration_ms=100 * DAY_MS)
    new_key = ask_for_sheet(net)
    wait_days(net, 4)
    cast_ballots(net, get_poll_id(net), bert="yes")
    wait_days(net, 25)
    assert not is_in_effect(net, new_key)
    wait_days(net, 4)
    assert is_in_effect(net, new_key)


def test_shop_cannot_vote_its_keys_away(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    found_coop(net, monkeypatch, 3)
    anna = net["anna"].context
    keys, _ = keystore.generate_claim_keys(anna.keys.identity.log, EPOCHS_PER_ERA, os.urandom)
    effect = msgspec.to_builtins(RekeyEffect(keys.identity_log[-1].hex(), anna.member_id.hex()))
    poll_id = net.run_operation("bert", rpc(CreateProposal), title="New key", effect=effect)["id"]
    net.run_operation("cora", rpc(SecondProposal), proposal=poll_id)
    advance_time(net, 2)
    wait_days(net, 4)
    for choice in ("yes", "abstain"):
        with pytest.raises(NodeError, match="You can only vote no"):
            cast_ballots(net, poll_id, anna=choice)
    cast_ballots(net, poll_id, bert="yes")
    wait_days(net, 14)
    assert is_in_effect(net, get_old_key(net))
