"""Tests for replaying a chain that was signed with keys not yet recorded in a block."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.node.state import keystore, local_coop_state
from coopnode.node.state.ingest.pipeline import get_object_id
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import block_validation, blocks
from coopnode.protocol.governance.blocks import FinalityCertificate
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import InMemoryCoop, MemberNode
from tests.support.rpc import rpc
from tests.support.voting import advance_time, get_coop_state, run_poll

THREE = ("anna", "bert", "carl")
FOUR = (*THREE, "dora")


def test_teller_can_propose_block_with_own_key_rotation(net: InMemoryCoop) -> None:
    net.create_coop(*THREE)
    for _ in THREE:
        state = net["anna"].context.require_state()
        leader = next(name for name in THREE if net[name].member_id == state.get_leader(state.slot + 1))
        net.run_operation(leader, rpc(RotateKey))
        net.clock.tick()
        net.run_checks()
        data = net["anna"].context.database.read(lambda tx: tx.blocks.list_after(0, 99))[-1]
        (block,) = blocks.decode_certificate(data).blocks
        assert block.leader == net[leader].member_id
        assert [action["kind"] for action in block.actions] == ["key"]
    for name in THREE:
        net.stop(name)
        net.start(name)
        net.connect(name)
    net.create_member("dora")
    net.join("dora", net.create_invitation("anna"))
    net.sync_blocks()
    assert net["dora"].context.is_member
    assert len({net[name].context.require_state().state_hash for name in net.members}) == 1


def test_vote_resolves_key_fork_after_unrecorded_rotation(net: InMemoryCoop) -> None:
    """All three rotations precede the next block. The first is undisputed; a vote picks one of the other two."""
    net.create_coop(*FOUR)
    anna = net["anna"]
    second = keystore.rotate_keys(anna.context.keys, 1, net.fresh_random_bytes)
    rivals = [keystore.rotate_keys(second, 2, net.fresh_random_bytes) for _ in range(2)]
    changes = [keys.identity_log[-1] for keys in (second, *rivals)]
    for name in FOUR:
        net.submit_items(name, None, ItemKind.IDENTITY, *changes)
    advance_time(net, 2)
    assert net["bert"].context.require_state().members[anna.member_id].identity_id == get_object_id(changes[0])
    effect = {"kind": "rekey", "member": anna.member_id.hex(), "statement": changes[2].hex()}
    run_poll(net, {"bert": "yes", "carl": "yes", "dora": "yes"}, "bert", effect=effect)
    assert net["anna"].phase is PublisherPhase.HALTED, "anna's node does not have these keys"
    for name in ("bert", "carl"):
        net.stop(name)
        coop = net.start(name).context.require_coop()
        identity = coop.get_identity(anna.member_id)
        assert identity is not None
        assert (
            coop.state.members[anna.member_id].identity_id == identity.current.statement_id == get_object_id(changes[2])
        )


def test_startup_resumes_from_state_snapshot(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(local_coop_state, "SNAPSHOT_INTERVAL_SLOTS", 3)
    net.create_coop(*FOUR)
    run_poll(net, {"anna": "yes"}, effect={"kind": "set_parameter", "name": "fee_bp", "value": 50})
    verified: list[FinalityCertificate] = []
    check_run = block_validation.verify_certificate

    def record_and_verify(run: FinalityCertificate, *args: Any) -> CoopState:
        verified.append(run)
        return check_run(run, *args)

    monkeypatch.setattr(block_validation, "verify_certificate", record_and_verify)
    before = get_coop_state(net)
    net.stop("anna")
    assert get_state(net.start("anna")) == before
    assert len(verified) < before.slot
    for damage in (b"", b"\x90", b"\x91\x92\xc4\x01a\xc4\x01b"):
        verified.clear()
        net["anna"].context.write(corrupt_snapshot, damage)
        net.stop("anna")
        assert get_state(net.start("anna")) == before
        assert len(verified) == before.slot, "the whole chain is replayed"


def get_state(member: MemberNode) -> CoopState:
    return member.context.require_state()


def corrupt_snapshot(tx: Transaction, lines: bytes) -> None:
    tx.blocks.save_state(3, lines)
