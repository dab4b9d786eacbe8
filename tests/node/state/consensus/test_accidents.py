"""Real consensus engines under key thefts, recoveries, restores and wrong clocks: nothing forks, and votes go on."""

from __future__ import annotations

import copy
import os
import random
from contextlib import suppress

import pytest

from coopnode.common.errors import NodeError
from coopnode.node.governance.members.keys import rotate_keys
from coopnode.node.governance.members.rpc_schemas import AcceptReconvening, CallToReconvene, RewindChain, RotateKey
from coopnode.node.governance.operator_alerts import get_alerts
from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.state import keystore
from coopnode.node.state.local_coop_state import load_coop
from coopnode.node.state.vault import decrypt_secret, derive_secret, encrypt_secret
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import EPOCHS_PER_KEY
from coopnode.protocol.p2p.items import ItemKind
from tests.support.liveness import get_report, get_step
from tests.support.members import MINUTE_US, InMemoryCoop, sign_statement
from tests.support.rpc import rpc
from tests.support.voting import (
    advance_time,
    assert_chain_consistent,
    get_coop_state,
    get_sent_statements,
    open_poll,
    run_poll,
    sync_all,
)

pytestmark = pytest.mark.batch

DAY_US = DAY_MS * 1_000
NAMES = ("anna", "bert", "cora", "dora", "emil")


def recover(net: InMemoryCoop, name: str) -> None:
    sheet = keystore.format_recovery_key(net.recovery_seeds[name])
    result = net.run_operation(name, lambda tx, context: rotate_keys(tx, context, RotateKey(recovery_key=sheet)))
    assert result.recovery_key is not None
    net.recovery_seeds[name] = keystore.parse_recovery_key(result.recovery_key)


def steal_and_rotate(net: InMemoryCoop, name: str) -> None:
    """Let a copy of the node rotate its key, and start the original, which knows nothing of it."""
    backup = f"original {net.clock.now_us} {name}"
    net.back_up(name, backup)
    net.start(name)
    sync_all(net)
    net.run_operation(name, rpc(RotateKey))
    advance_time(net, 3)
    net.stop(name)
    net.restore(name, backup)
    net.start(name)


def assert_decides(net: InMemoryCoop) -> None:
    for _round in range(30):
        sync_all(net)
        net.clock.tick(1)
        net.run_checks()
    poll = run_poll(net, {"anna": "yes"})
    assert all(bytes.fromhex(poll) in get_coop_state(net, name).outcomes for name in net.members)
    for member in net.members.values():
        assert get_coop_state(net).members[member.member_id].key == member.context.keys.identity.current.key
        assert member.context.database.read(load_coop).state == get_coop_state(net)  # type: ignore[union-attr]


def list_alerts(net: InMemoryCoop, name: str) -> list[str]:
    return [alert.code for alert in net[name].context.database.read(get_alerts, net[name].context)]


@pytest.mark.parametrize("is_told", [False, True])
def test_recovery_overrides_a_recorded_rotation(net: InMemoryCoop, is_told: bool) -> None:
    net.create_coop(*NAMES[:3])
    steal_and_rotate(net, "cora")
    assert get_coop_state(net).members[net["cora"].member_id].epoch == EPOCHS_PER_KEY
    if is_told:
        sync_all(net)
        assert list_alerts(net, "cora") == ["key_replaced"]
    recover(net, "cora")
    assert_decides(net)
    # Only the operator knows whether the copy that replaced the key was a thief's.
    assert list_alerts(net, "cora") == (["outdated_copy"] if is_told else [])


@pytest.mark.parametrize("leader_offset", range(3))
def test_recovery_during_a_pending_block_does_not_halt(net: InMemoryCoop, leader_offset: int) -> None:
    net.create_coop(*NAMES[:3])
    for _block in range(leader_offset):
        open_poll(net, window_ms=DAY_MS)
    thief = keystore.rotate_keys(net["cora"].context.keys, EPOCHS_PER_KEY, net.fresh_random_bytes)
    net.offline = {"bert", "cora"}
    net.submit_items("anna", None, ItemKind.IDENTITY, thief.identity_log[-1])
    recover(net, "cora")
    net.offline = set()
    assert_decides(net)


def test_thiefs_vote_and_proxy_do_not_outlast_the_recovery(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:3])
    proxy = sign_statement(
        net["cora"],
        statements.PROXY,
        epoch=10**12,
        holder=net["bert"].member_id,
        until_ms=net.clock.now_us // 1_000 + DAY_MS,
    )
    net.submit_items("anna", None, ItemKind.STATEMENT, proxy)
    state = get_coop_state(net)
    assert state.proxies
    final = sign_statement(
        net["cora"], statements.FINAL, teller_epoch=state.teller_epoch, slot=state.slot + 1, block=bytes(32)
    )
    net.submit_items("anna", None, ItemKind.STATEMENT, final)
    recover(net, "cora")
    assert_decides(net)
    assert not get_coop_state(net).proxies


def test_slow_clock_cannot_rewind_shared_minutes(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:3])
    net.clock.now_us -= 3 * DAY_US
    with pytest.raises(NodeError, match="must be connected"):
        net.run_operation("anna", rpc(RewindChain))


def test_stored_secrets_survive_a_recovery_but_derived_ones_change(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    stolen = net["anna"].context.keys
    ciphertext = encrypt_secret(stolen, b"password", "feed", os.urandom)
    recover(net, "anna")
    current = net["anna"].context.keys
    assert decrypt_secret(current, ciphertext, "feed") == b"password"
    assert derive_secret(current, "webhook") != derive_secret(stolen, "webhook")


@pytest.mark.parametrize("count", [2, 3, 4])
def test_restored_tellers_resume_when_all_are_connected(net: InMemoryCoop, count: int) -> None:
    net.create_coop(*NAMES[:4])
    for name in NAMES[:count]:
        net.stop(name)
        net.get_data_dir(name).high_water.unlink(missing_ok=True)
    for name in NAMES[:count]:
        net.start(name)
    assert_decides(net)
    assert len({statement.member_id for statement in get_sent_statements(net, statements.RETURN)}) == count
    assert_chain_consistent(net)


def test_sole_teller_rewinds_a_block_from_next_year(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    with pytest.raises(NodeError, match="Nothing was changed"):
        net.run_operation("anna", rpc(RewindChain))
    net.clock.now_us += 365 * DAY_US
    run_poll(net, {"anna": "yes"})
    net.clock.now_us -= 365 * DAY_US
    assert list_alerts(net, "anna") == ["future_chain"]
    with pytest.raises(NodeError, match="coopnode recover"):
        net.create_invitation("anna")
    net.run_operation("anna", rpc(RewindChain))
    assert_decides(net)
    assert (list_alerts(net, "anna"), len(get_coop_state(net).outcomes)) == ([], 1)


@pytest.mark.parametrize("is_backdated", [False, True])
def test_moving_the_clock_does_not_oust_a_member(net: InMemoryCoop, is_backdated: bool) -> None:
    net.create_coop("anna", "bert")
    if is_backdated:
        for _hour in range(200):
            net.clock.tick(15)
            net.run_checks()
    slot = net["bert"].slot
    true_us = net.clock.now_us
    net.stop("bert")
    net.clock.now_us -= 2 * DAY_US * is_backdated
    net.run_operation("anna", rpc(CallToReconvene))
    net.clock.now_us += 2 * DAY_US
    advance_time(net, 20)
    assert net["anna"].slot > slot
    net.clock.now_us = true_us + MINUTE_US
    net.start("bert")
    for _attempt in range(2):  # It does not become acceptable when its date arrives.
        net.fetch_blocks("bert", "anna")
        assert (net["bert"].slot, list_alerts(net, "bert")) == (slot, ["doubtful_reconvening"])
        net.clock.now_us += 3 * DAY_US
    assert get_step(get_report(net, "bert")) == "follow"
    net.run_operation("bert", rpc(AcceptReconvening))
    net.fetch_blocks("bert", "anna")
    assert net["bert"].slot > slot


@pytest.mark.batch
@pytest.mark.parametrize("seed", [*range(9), *(pytest.param(seed, marks=pytest.mark.long) for seed in range(9, 120))])
def test_random_accidents_never_halt_the_chain(net: InMemoryCoop, seed: int) -> None:
    rng = random.Random(seed)
    names = NAMES[: 3 + seed % 3]
    net.create_coop(*names)
    for step in range(8):
        name = rng.choice(names)
        accident = rng.choice(["rotate", "theft", "restore", "clock"])
        net.offline = {other for other in names if other != name and rng.random() < 0.3}
        with suppress(NodeError):  # a dormant member cannot propose
            net.run_operation(name, rpc(CreateProposal), title=f"Motion {step}", window_ms=DAY_MS)
        if accident == "rotate":
            net.run_operation(name, rpc(RotateKey))
        elif accident == "theft":
            steal_and_rotate(net, name)
            recover(net, name)
        elif accident == "restore":
            net.back_up(name, f"backup {step}")
            net.start(name)
            sync_all(net)
            advance_time(net, 5)
            net.stop(name)
            net.restore(name, f"backup {step}")
            net.get_data_dir(name).high_water.unlink(missing_ok=True)
            net.start(name)
        else:
            net.stop(name)
            wrong_clock = copy.copy(net.clock)
            wrong_clock.now_us += rng.choice([-400, 3, 400]) * DAY_US
            net.start(name, wrong_clock)
            sync_all(net)
            net.stop(name)
            net.start(name)
        sync_all(net)
        advance_time(net, rng.randrange(1, 6))
    net.offline = set()
    assert_decides(net)
