"""The finder of an old file or disk, and a holder, turn a shop's backup against it with valid input."""

from __future__ import annotations

import asyncio
import dataclasses
import os
import shutil
from collections.abc import Iterable
from contextlib import closing
from functools import partial
from hashlib import sha256
from itertools import product
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError, NotFoundError
from coopnode.node.governance.members.rpc_schemas import CreateInvitation, ReplaceRecoverySheet, RotateKey
from coopnode.node.p2p.peer_client import BACKUPS_PATH, BLOCKS_PATH, TunnelTarget
from coopnode.node.runtime.backups import holder, records, restore, state
from coopnode.node.runtime.backups.records import BackupRecord
from coopnode.node.runtime.backups.replica import BackupReplica
from coopnode.node.runtime.backups.search import SheetClient, SheetSearch
from coopnode.node.runtime.backups.stores import HolderListing, LogDirectory, MemberStore, StoreError, rank_members
from coopnode.node.runtime.doctor.data_directory_checks import run_checks
from coopnode.node.runtime.rpc_schemas import DismissOtherCopy
from coopnode.node.server.api import chain_and_joining, peer_backups
from coopnode.node.state import fork_report, keystore
from coopnode.node.state.consensus.state_proofs import build_roster_proof
from coopnode.node.state.context import NodeContext
from coopnode.node.state.vault import derive_secret
from coopnode.node.storage import Transaction, open_database
from coopnode.node.storage.change_log import ChangeLog, RowChange
from coopnode.node.storage.engines import open_read_only
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol import backups
from coopnode.protocol.backups import MAX_NUMBER, LogPosition, format_name
from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.identity import (
    IdentityStatement,
    decode_identity_statement,
    encode_identity_body,
    resolve_identity,
)
from coopnode.protocol.crypto.keys import derive_public_key
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance import blocks, state_proofs, statements
from coopnode.protocol.governance.state import ACTIVE, ASSOCIATE, CoopState, create_genesis_state
from coopnode.protocol.limits import EPOCHS_PER_ERA
from coopnode.protocol.p2p import tunnel
from coopnode.protocol.p2p.backup_messages import AppendOutcome
from coopnode.shop.cart import checkout
from coopnode.shop.orders.rpc_schemas import CreateOrder, CustomerDetails
from coopnode.shop.orders.schemas import OrderItemInput
from tests.support.backed_up_node import SHEET, configure, patient_rounds
from tests.support.backed_up_shop import BackedUpShop, shop
from tests.support.backups import get_sheet, write_file
from tests.support.cli_runner import NodeCli
from tests.support.network import run_cluster, wait_until

__all__ = ["patient_rounds", "shop"]


pytestmark = pytest.mark.on_file
MARKED_BUYER = "Marked Buyer 4711"


def find_marked_files(directory: Path) -> list[Path]:
    return [path for path in directory.rglob("*") if path.is_file() and MARKED_BUYER.encode() in path.read_bytes()]


async def run_cli(home: Path, *arguments: str, stdin: str = "") -> Any:
    cli = NodeCli(home.parent)
    cli.home = home
    return await asyncio.to_thread(partial(cli.invoke, *arguments, stdin=stdin))


async def test_old_file_and_old_disk_open_no_later_order(shop: BackedUpShop) -> None:
    path = shop.cluster.path
    await shop.sell()
    await shop.back_up()
    await shop.cluster.stop("anna")
    assert (await run_cli(shop.anna.data_dir.path, "backup", str(path / "old.backup"))).exit_code == 0
    shutil.copytree(shop.anna.data_dir.path, path / "old disk")
    shop.anna = await shop.cluster.start("anna")
    await shop.anna.node.execute(
        CreateOrder([OrderItemInput(sku="flour", quantity=1)], customer=CustomerDetails(name=MARKED_BUYER))
    )
    await shop.back_up()
    await shop.cluster.stop("anna")

    await run_cli(path / "from file", "restore", str(path / "old.backup"))
    finder = await shop.cluster.start("old disk")
    await finder.node.continuous_backup.run_round()
    await shop.cluster.stop("old disk")
    await run_cli(path / "old disk", "recover", "--yes")
    for name in ("from file", "old disk", "bert", "cora"):
        assert find_marked_files(path / name) == [], name

    assert (await run_cli(shop.anna.data_dir.path, "backup", "--test", stdin=SHEET)).exit_code == 0
    assert find_marked_files(shop.anna.data_dir.path)


async def write_branch_as_thief(shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch, trick: str) -> None:
    """Run a copy of the disk without comparing, which writes another account into the backup."""

    async def only_list(replica: BackupReplica) -> None:
        replica._sizes = {stored.name: stored.size for stored in await replica.store.list_logs()}

    await shop.cluster.stop("anna")
    shutil.copytree(shop.anna.data_dir.path, shop.cluster.path / "thief")
    shop.anna = await shop.cluster.start("anna")
    await shop.save(b"own account")
    names = {file.stem for file in shop.list_held()}
    with monkeypatch.context() as patch:
        patch.setattr("coopnode.node.p2p.dialer.PeerDialer.run", lambda _: asyncio.Future())  # without gossip
        thief = await shop.cluster.start("thief")
        patch.setattr(BackupReplica, "_check", only_list)
        await thief.node.write(lambda tx: tx.meta.set("note", b"thief's account"))
        if trick == "claims to continue":
            await thief.node.write(state.account_for_generations, dict.fromkeys(names, 2**40), {})
        await thief.node.continuous_backup.run_round()
        for name in ("bert", "cora"):
            holder.retire(shop.cluster[name].context, thief.context.member_id, names)
        await shop.cluster.stop("thief")


@pytest.mark.parametrize("trick", ["none", "claims to continue"])
async def test_thiefs_branch_raises_an_alarm_and_hides_no_sale(
    shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch, trick: str
) -> None:
    first = await shop.sell()
    await shop.back_up()
    await write_branch_as_thief(shop, monkeypatch, trick)
    await shop.back_up()
    assert shop.anna.context.database.read(fork_report.load_report).newer_backups
    assert run_checks(shop.anna.data_dir, Environment(), None, None).stored_alerts
    later = await shop.sell()
    await shop.cluster.stop("anna")
    shop.advance_clocks(15)
    await shop.prune()

    arguments = "restore", "--from", shop.cluster["bert"].node.url
    refusal = await run_cli(shop.target.path, *arguments, stdin=SHEET)
    branches = [line.split()[1].rstrip(":") for line in refusal.stderr.splitlines() if line.startswith("Branch")]
    assert (refusal.exit_code, len(branches)) == (1, 2), refusal.output
    assert (await run_cli(shop.target.path, *arguments, "--branch", branches[0], stdin=SHEET)).exit_code == 0
    assert (shop.get_restored_note(), shop.list_restored_orders()) == (b"own account", {first, later})


async def test_dismissed_thief_raises_no_second_alarm(shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch) -> None:
    await shop.save(b"old")
    await write_branch_as_thief(shop, monkeypatch, "none")
    await shop.rotate_key(SHEET)
    await shop.anna.node.write(partial(fork_report.record_other_copy, is_shut_out=True))
    await shop.anna.node.execute(DismissOtherCopy())
    await shop.save(b"new")
    assert not shop.anna.context.database.read(fork_report.load_report).has_other_copy


async def test_shorter_copy_at_a_slow_holder_does_not_shorten_the_reported_branch(shop: BackedUpShop) -> None:
    name = format_name(0, MAX_NUMBER - 1, b"evil")
    for size in (900, 500):
        await shop.anna.node.write(shop.anna.context.notice_newer_backup, name, size)
    assert shop.anna.context.database.read(fork_report.load_report).newer_backups == {name: 900}


def forge_generation(shop: BackedUpShop, store: Path, name: str, *extra: BackupRecord, **claims: Any) -> None:
    """Write a snapshot of the "old disk" into *store*, signed with that disk's key."""
    disk = DataDirectory(shop.cluster.path / "old disk")
    keys = keystore.load_keys(disk.keys, None)
    env = Environment()
    with open_read_only(disk.database) as tx, records.open_log(disk.path, LogPosition(name), keys, disk, env) as log:
        changes = ChangeLog(tx.connection)
        head = records.GenerationRecord({}), records.build_snapshot_record(changes, keys)
        settings = records.iter_file_records(records.list_settings(disk))
        commit = records.CommitRecord(env.now_ms(), 0, changes.get_counters(), **claims)
        log.write_commit([*head, *changes.iter_rows(keys.identity.member_id), *settings, *extra, commit])
    LogDirectory(store).append(name, 0, (disk.path / f"{name}.log").read_bytes(), env.now_ms())


async def lose_old_disk(shop: BackedUpShop) -> Path:
    """Leave a copy in "old disk", and return where bert keeps anna's backup."""
    await shop.save(b"old")
    await shop.cluster.stop("anna")
    shutil.copytree(shop.anna.data_dir.path, shop.cluster.path / "old disk")
    shop.anna = await shop.cluster.start("anna")
    return holder.get_directory(shop.cluster["bert"].data_dir, shop.anna.context.member_id).path


@pytest.mark.parametrize("trick", ["dismisses", "claims more", "builds on it", "appends to it"])
async def test_old_disk_cannot_hide_what_a_dead_shop_has_sold_since(shop: BackedUpShop, trick: str) -> None:
    store = await lose_old_disk(shop)
    order = await shop.sell()
    await shop.back_up()
    await shop.cluster.stop("anna")
    sizes = {name: size for name, size in LogDirectory(store).get_sizes().items() if not backups.is_pack(name)}
    own = max(sizes)
    with open_read_only(DataDirectory(shop.cluster.path / "old disk").database) as tx:
        stolen = state.load_state(tx).proofs
    proofs = dict.fromkeys(sizes, b"\xff" * 18) | stolen
    change = records.FileRecord(shop.target.layouts.name, b"thief")
    commit = records.CommitRecord(Environment().now_ms(), 0, {}, sizes, {}, stolen[min(sizes)], proofs)
    name = format_name(0, MAX_NUMBER - 1, b"evil")
    if trick == "dismisses":
        forge_generation(shop, store, name, continues=sizes, continued_proofs=stolen)
    elif trick == "claims more":
        forge_generation(shop, store, name, continues=dict.fromkeys(sizes, 2**40), continued_proofs=proofs)
    elif trick == "builds on it":
        bases = records.GenerationRecord(dict(sorted(sizes.items())))
        append_as_thief(shop, store, LogPosition(name), bases, change, commit)
    else:
        *_, last = LogDirectory(store).iter_entries(own, sizes[own])
        append_as_thief(shop, store, last.next_position, change, commit)

    if trick != "appends to it":
        with pytest.raises(restore.SeveralBranchesError):
            await shop.restore()
        await shop.restore(branch=name[-8:])
        with open_read_only(shop.target.database) as tx:
            assert own not in state.load_state(tx).known_sizes, "the wrong choice leaves the true branch reported"
    await shop.restore(branch="" if trick == "appends to it" else own[-8:])
    assert (shop.list_restored_orders(), shop.target.layouts.exists()) == ({order}, False)


def append_as_thief(shop: BackedUpShop, store: Path, position: LogPosition, *contents: BackupRecord) -> None:
    """Write a commit into *store* with the key of the "old disk"."""
    disk = DataDirectory(shop.cluster.path / "old disk")
    with records.open_log(disk.path, position, keystore.load_keys(disk.keys, None), disk, Environment()) as log:
        log.write_commit(contents)
    data = (disk.path / f"{position.log}.log").read_bytes()[position.offset :]
    LogDirectory(store).append(position.log, position.offset, data, Environment().now_ms())


async def test_old_disk_cannot_hide_the_owners_later_file(shop: BackedUpShop) -> None:
    store = await lose_old_disk(shop)
    await shop.save(b"new")
    file = write_file(shop.anna.context, shop.cluster.path)
    await shop.cluster.stop("anna")
    sizes = LogDirectory(store).get_sizes()
    for path in shop.list_held():  # The thief has had them retired, and two weeks have passed.
        path.unlink()
    forge_generation(shop, store, format_name(0, MAX_NUMBER - 1, b"evil"), continues=sizes)
    with pytest.raises(restore.SeveralBranchesError):
        await shop.restore(str(file))


async def test_old_disk_cannot_replace_a_rotated_key(shop: BackedUpShop) -> None:
    stolen = shop.anna.context.keys
    await shop.rotate_key(None)
    log = shop.anna.context.keys.identity_log
    with pytest.raises(NodeError, match="no longer valid"):
        keystore.rotate_keys(replace(stolen, identity_log=log), EPOCHS_PER_ERA - 1, Environment().random_bytes)


@pytest.mark.parametrize("status", [ASSOCIATE, ACTIVE])
async def test_newcomers_with_chosen_ids_cannot_displace_the_holders(shop: BackedUpShop, status: str) -> None:
    coop_state = shop.anna.context.require_state()
    anna_id = shop.anna.context.member_id
    holders = set(coop_state.current) - {anna_id}
    ids = sorted((number.to_bytes(20) for number in range(20_000)), key=lambda key: sha256(anna_id + key).digest())
    newcomer = dataclasses.replace(coop_state.members[anna_id], status=status, since_ms=coop_state.time_ms + 1)
    coop_state = coop_state.with_members(dataclasses.replace(newcomer, member_id=member_id) for member_id in ids[:50])
    assert holders <= set(rank_members(coop_state, anna_id)[:3])


@pytest.mark.parametrize("count", [1, 2])
async def test_request_for_a_new_sheet_leaves_the_backup_readable_with_the_valid_one(
    shop: BackedUpShop, count: int
) -> None:
    await shop.save(b"old")
    for _ in range(count):
        await shop.anna.node.execute(ReplaceRecoverySheet())
    order = await shop.sell(is_invoiced=True)
    await shop.back_up()
    assert (
        keystore.load_keys(shop.anna.data_dir.keys, None).backup_recipients == shop.anna.context.keys.backup_recipients
    )
    await shop.cluster.stop("anna")
    assert ((await shop.restore()).problems, shop.list_restored_orders()) == ([], {order})


async def test_revoked_key_cannot_replace_the_later_backup(shop: BackedUpShop) -> None:
    store = await lose_old_disk(shop)
    sheet = await shop.rotate_key(SHEET)
    await shop.save(b"new")
    await shop.cluster.stop("anna")
    sizes = {name: size for name, size in LogDirectory(store).get_sizes().items() if not backups.is_pack(name)}
    forge_generation(shop, store, format_name(0, MAX_NUMBER, bytes(4)), continues=sizes)

    await shop.restore(sheet=sheet, previous_key=SHEET)
    assert shop.get_restored_note() == b"new"


async def test_export_with_a_forged_name_hides_no_branch(shop: BackedUpShop) -> None:
    store = await lose_old_disk(shop)
    sheet = await shop.rotate_key(SHEET)
    await shop.save(b"new")
    await shop.cluster.stop("anna")
    sizes = {name: size for name, size in LogDirectory(store).get_sizes().items() if not backups.is_pack(name)}
    export = shop.cluster.path / "export" / store.name
    forge_generation(shop, export, format_name(backups.get_epoch(max(sizes)), MAX_NUMBER, bytes(4)), continues=sizes)

    with pytest.raises(restore.SeveralBranchesError) as raised:
        await shop.restore(str(export), sheet, previous_key=SHEET)
    assert raised.value.branches.keys() == {"00000000", max(sizes)[-8:]}


async def test_thiefs_generations_cannot_keep_the_owner_from_their_own(shop: BackedUpShop) -> None:
    store = await lose_old_disk(shop)
    await shop.save(b"new")
    await shop.cluster.stop("anna")
    own = shop.list_held()[-1].stem
    bystander = shop.cluster.path / "bystander.log"
    bystander.touch()
    forge_generation(shop, store, format_name(0, MAX_NUMBER, bytes.fromhex(own[-8:])))
    forge_generation(shop, store, format_name(0, MAX_NUMBER, b"over"), RowChange("meta", ("x",), ("x", 2**63)))
    forge_generation(shop, store, format_name(0, MAX_NUMBER, b"path"), packs={str(bystander.with_suffix("")): 0})

    with pytest.raises(restore.SeveralBranchesError) as raised:
        await shop.restore()
    assert len(raised.value.branches) == 2
    await shop.restore(branch=own)
    assert (shop.get_restored_note(), bystander.exists()) == (b"new", True)


def pose_as_old_holders(monkeypatch: pytest.MonkeyPatch) -> list[IdentityStatement]:
    """Make all holders refuse the recovery proof. Return the list of the key changes that they are then shown."""
    shown: list[IdentityStatement] = []
    decode = tunnel.decode_listener_proof

    def record(data: bytes) -> tunnel.ListenerProof:
        proof = decode(data)
        shown.extend(proof.log)
        return proof

    monkeypatch.setattr(tunnel, "decode_listener_proof", record)
    monkeypatch.setattr(peer_backups, "identify_sheet_owner", lambda *_: None)
    return shown


async def test_trial_restore_gives_no_holder_a_way_to_shut_the_shop_out(
    shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch
) -> None:
    await shop.save(b"kept")
    shown = pose_as_old_holders(monkeypatch)
    with pytest.raises(NodeError, match="does not accept this key"):
        await shop.restore()
    await shop.save(b"still running")
    assert {statement.era for statement in shown} == {0}


@pytest.mark.parametrize("is_interactive", [True, False])
async def test_trial_restore_under_rules_version_1_shows_no_key_change_either(
    shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch, is_interactive: bool
) -> None:
    await shop.save(b"kept")
    shown = pose_as_old_holders(monkeypatch)
    monkeypatch.setattr(CoopState, "rules_version", property(lambda _: 1))
    monkeypatch.setattr("coopnode.node.cli.commands.backup.is_interactive", lambda: is_interactive)
    result = await run_cli(shop.target.path, "restore", "--from", shop.cluster["bert"].node.url, stdin=f"{SHEET}\nn\n")
    assert (result.exit_code, "out of use for good?" in result.stderr) == (1, True), result.output
    assert {statement.era for statement in shown} <= {0}


async def test_key_shown_to_holders_with_release_0_3_cannot_override_the_restored_one(
    shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch
) -> None:
    await shop.save(b"kept")
    await shop.cluster.stop("anna")
    shown = pose_as_old_holders(monkeypatch)
    monkeypatch.setattr(CoopState, "rules_version", property(lambda _: 1))
    result = await run_cli(shop.target.path, "restore", "--final", "--from", shop.cluster["bert"].node.url, stdin=SHEET)
    assert result.exit_code == 0, result.output
    restored = keystore.load_keys(shop.target.keys, None).identity
    assert (shop.get_restored_note(), max(statement.era for statement in shown)) == (b"kept", 1)
    assert resolve_identity([*shown, *restored.log], restored.member_id, None).current == restored.current


@pytest.mark.parametrize("path", [BACKUPS_PATH, f"{BACKUPS_PATH}/{format_name(0, MAX_NUMBER, b'name')}?offset=0"])
async def test_recovery_proof_only_reads(shop: BackedUpShop, path: str) -> None:
    context = shop.anna.context
    bert = shop.cluster["bert"]
    address = PeerAddressRow(bert.node.url, None, "invitation", 0)
    target = TunnelTarget(address, context.require_coop().coop_id, bert.context.member_id)
    async with SheetClient(context, bert.node.url, context.keys.identity, keystore.parse_recovery_key(SHEET)) as client:
        request = partial(client.request, target, max_bytes=10_000, timeout_s=20)
        responses = [
            await request(f"{BACKUPS_PATH}?before=0"),
            await request(path, b"\x90"),
            await request(BLOCKS_PATH),
        ]
    assert [response.status for response in responses] == [200, 403, 403]


async def test_member_with_an_old_roster_cannot_make_newer_backups_look_forged(
    shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch
) -> None:
    bert = shop.cluster["bert"].context
    old_roster = bert.database.read(build_roster_proof, bert.require_coop())
    await shop.save(b"old key")
    await shop.rotate_key(None)
    await shop.save(b"new key")
    monkeypatch.setattr(chain_and_joining, "build_roster_proof", lambda *_: old_roster)
    assert ((await shop.restore()).problems, shop.get_restored_note()) == ([], b"new key")


async def test_old_disk_cannot_derive_the_link_to_a_later_order(shop: BackedUpShop) -> None:
    await shop.sell()
    request = CreateOrder([OrderItemInput(sku="flour", quantity=1)], idempotency_key="till 17")
    order = await shop.anna.node.execute(request)
    assert (await shop.anna.node.execute(request)).id == order.id
    derived = derive_secret(shop.anna.context.keys, "staff order till 17")[:32]
    with pytest.raises(NotFoundError):
        await shop.anna.node.read(checkout.list_checkout_orders, shop.anna.node.context, derived)


async def test_thief_who_appends_to_the_owners_log_is_noticed_at_once(shop: BackedUpShop) -> None:
    await shop.save(b"first")
    writer = shop.anna.node.continuous_backup._writer
    position = writer.plan.chains[-1].position
    assert position is not None
    key = backups.wrap_commit_key(position.log, bytes(32), shop.anna.context.keys.backup_key)
    entry, _ = backups.encrypt_entry(position, b"", key, shop.anna.context.keys.signing_seed, bytes(12))
    for name in ("bert", "cora"):
        holder.append(shop.cluster[name].context, shop.anna.context.member_id, position.log, position.offset, entry)
    for note in (b"second", b"third"):
        await shop.save(note)
    assert list(shop.anna.context.database.read(fork_report.load_report).newer_backups) == [position.log]
    await shop.restore()
    assert shop.get_restored_note() == b"third"


@pytest.mark.parametrize("lie", ["other logs", "longer logs", "never answers"])
async def test_holder_who_lies_is_named_and_costs_little_time(
    shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch, lie: str
) -> None:
    order = await shop.sell(is_invoiced=True)
    await shop.back_up()
    await shop.cluster.stop("anna")
    directory = holder.get_directory(shop.cluster["cora"].data_dir, shop.anna.context.member_id)
    for number in range(200 if lie == "other logs" else 0):
        LogDirectory(directory.path).append(format_name(0, MAX_NUMBER - number, b"fake"), 0, b"fake", 1)
    for name in directory.get_sizes() if lie == "longer logs" else ():
        directory.append(name, directory.get_size(name), bytes(1_000), 1)
    read = MemberStore.read
    wasted_ms = 0

    async def read_slowly(store: MemberStore, name: str, offset: int, size: int) -> bytes:
        nonlocal wasted_ms
        if store.label != "cora":
            return await read(store, name, offset, size)
        if lie == "never answers":
            await asyncio.Future()
        wasted_ms += 19_000
        raise StoreError("it lacks a backup that it has listed")

    monkeypatch.setattr(MemberStore, "read", read_slowly)
    env = Environment(monotonic_ms=lambda: Environment().monotonic_ms() + wasted_ms)
    source = shop.cluster["cora" if lie == "never answers" else "bert"].node.url
    result = await asyncio.to_thread(
        restore.restore_with_sheet, source, restore.RestoreOptions(SHEET), shop.target, env
    )
    assert shop.list_restored_orders() == {order}
    assert wasted_ms <= 38_000
    expected = [] if lie == "never answers" else ["at cora", "--patient"]
    assert all(text in str(problem) for text, problem in zip(expected, result.problems, strict=True))


@pytest.mark.parametrize("is_other_holder_off", [False, True])
async def test_holder_cannot_hide_the_other_holders(
    shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch, *, is_other_holder_off: bool
) -> None:
    orders = {await shop.sell()}
    await shop.back_up()
    anna_id = shop.anna.context.member_id
    bert = shop.cluster["bert"]
    earlier = holder.get_directory(bert.data_dir, anna_id).list_logs()
    later = await shop.sell()
    await shop.back_up()
    for name in ("anna", "cora")[: 1 + is_other_holder_off]:
        await shop.cluster.stop(name)
    build_listing = holder.build_listing

    def list_earlier(tx: Transaction, context: NodeContext, *arguments: Any) -> HolderListing:
        return HolderListing(earlier, []) if context is bert.context else build_listing(tx, context, *arguments)

    monkeypatch.setattr(holder, "build_listing", list_earlier)
    problems = (await shop.restore()).problems
    assert shop.list_restored_orders() == (orders if is_other_holder_off else {*orders, later})
    assert ["at cora" in str(problem) for problem in problems] == [True] * is_other_holder_off


async def test_thief_who_fills_the_quota_cannot_have_the_backup_deleted(shop: BackedUpShop) -> None:
    await shop.save(b"last")
    names = {file.stem for file in shop.list_held()}
    for name in ("bert", "cora"):
        configure(shop.cluster[name], backup_quota_mb=0)
        holder.retire(shop.cluster[name].context, shop.anna.context.member_id, names)
    await shop.save(b"refused")
    shop.advance_clocks(15)
    await shop.prune()
    await shop.restore()
    assert shop.get_restored_note() == b"last"


def forge_backup(shop: BackedUpShop, directory: Path, wrapped_key: bytes = b"") -> None:
    """Write Bert's shop as a backup of Anna's, with a key that takes none of her secrets."""
    bert = shop.cluster["bert"]
    keys = bert.context.keys
    env = Environment()
    name = format_name(keys.identity.current.epoch, 20_000_000, b"evil")
    key = backups.EntryKey(backups.EntryKey(bytes(32)).derive_next().secret, wrapped_key)
    with (
        patch.object(backups, "wrap_commit_key", return_value=key),
        open_read_only(bert.data_dir.database) as tx,
        records.open_log(shop.cluster.path, LogPosition(name), keys, bert.data_dir, env) as log,
    ):
        changes = ChangeLog(tx.connection)
        snapshot = records.build_snapshot_record(
            changes, replace(keys, identity_log=shop.anna.context.keys.identity_log)
        )
        settings = records.iter_file_records([bert.data_dir.config])
        commit = records.CommitRecord(env.now_ms(), 0, changes.get_counters())
        log.write_commit([snapshot, *changes.iter_rows(keys.identity.member_id), *settings, commit])
    LogDirectory(directory).append(name, 0, (shop.cluster.path / f"{name}.log").read_bytes(), env.now_ms())


@pytest.mark.parametrize("wrapped_key", [b"", b"x", bytes(80), bytes(160)], ids=len)
async def test_member_cannot_write_a_backup_that_the_sheet_opens(shop: BackedUpShop, wrapped_key: bytes) -> None:
    export = shop.cluster.path / "export" / shop.anna.context.member_id.hex()
    forge_backup(shop, export, wrapped_key)
    with pytest.raises(NodeError, match="No backup for this recovery key"):
        await shop.restore(str(export))


def sign_again(entries: Iterable[backups.BackupEntry], target: LogDirectory, at: LogPosition, seed: bytes) -> None:
    """Append the entries' ciphertexts to a log, which takes no key but one for signing."""
    for entry in entries:
        header = [at.log, at.number, at.offset, at.previous_id, derive_public_key(seed)]
        body = encode([*header, entry.wrapped_key, entry.nonce, entry.ciphertext])
        signed = signing.sign_object(backups.BACKUP_DOMAIN, signing.NO_COOP, body, seed)
        target.append(at.log, at.offset, backups._prefix_length(signed), Environment().now_ms())
        at = at.advance(signed)


@pytest.mark.parametrize("is_stalling", [False, True])
async def test_member_who_claims_the_recovery_key_is_named_and_stops_no_restore(
    shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch, is_stalling: bool
) -> None:
    order = await shop.sell()
    await shop.back_up()
    bert = shop.cluster["bert"]
    bert_id = bert.context.member_id
    first_seed = bert.context.keys.signing_seed
    stolen = {"next_hash": shop.anna.context.keys.identity.current.next_hash}
    with patch(
        "coopnode.protocol.crypto.identity.encode_identity_body", lambda **body: encode_identity_body(**body | stolen)
    ):
        await bert.node.execute(RotateKey(get_sheet("bert")))
    await wait_until(
        lambda: bert.context.require_state().members[bert_id].key == bert.context.keys.identity.current.key
    )
    forged = holder.get_directory(bert.data_dir, bert_id)
    forge_backup(shop, forged.path)
    slow_logs = forged.get_sizes()
    await shop.cluster.stop("anna")
    held = holder.get_directory(bert.data_dir, shop.anna.context.member_id)
    for name, size in held.get_sizes().items():
        sign_again(held.iter_entries(name, size), forged, LogPosition(name), first_seed)
    read = MemberStore.read

    async def stall(store: MemberStore, name: str, offset: int, size: int) -> bytes:
        if name in slow_logs:
            await asyncio.Future()
        return await read(store, name, offset, size)

    if is_stalling:
        monkeypatch.setattr(MemberStore, "read", stall)
        monkeypatch.setattr(restore, "OWNER_PROOF_TIMEOUT_S", 5)
    problems = (await shop.restore()).problems
    assert shop.list_restored_orders() == {order}
    assert list(map(str, problems)) == ["bert claims your recovery key as theirs. Tell the members."]


async def test_old_roster_hides_no_holder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert")
        shop = BackedUpShop(cluster, anna)
        old_roster = await anna.node.write(lambda tx: build_roster_proof(tx, anna.context.require_coop()))
        await cluster.join("cora", (await anna.node.execute(CreateInvitation(endpoints=[anna.node.url]))).invitation)
        await shop.wait_for_holders()
        orders = {await shop.sell()}
        await shop.back_up()
        earlier = holder.get_directory(bert.data_dir, anna.context.member_id).list_logs()
        orders.add(await shop.sell())
        await shop.back_up()
        await cluster.stop("anna")
        build_listing = holder.build_listing

        def list_earlier(tx: Transaction, context: NodeContext, *arguments: Any) -> HolderListing:
            return HolderListing(earlier, []) if context is bert.context else build_listing(tx, context, *arguments)

        monkeypatch.setattr(holder, "build_listing", list_earlier)
        monkeypatch.setattr(chain_and_joining, "build_roster_proof", lambda *_: old_roster)
        assert (await shop.restore()).problems == []
        assert shop.list_restored_orders() == orders


async def test_quickest_holder_never_has_the_only_copy_of_an_order(shop: BackedUpShop) -> None:
    await shop.wait_for_holders()
    await shop.back_up()
    order = await shop.sell()
    await asyncio.wait([replica.task for replica in shop.anna.node.continuous_backup._candidates if replica.task])
    for name in ("bert", "cora"):
        held = holder.get_directory(shop.cluster[name].data_dir, shop.anna.context.member_id)
        with patch.object(SheetSearch, "ask_known_members", return_value=None):
            await shop.restore(str(held.path))
        assert shop.list_restored_orders() == {order}
        shutil.rmtree(shop.target.path)


@pytest.mark.parametrize("has_same_ending", [False, True])
async def test_old_disk_cannot_replace_a_log_by_reusing_its_name(shop: BackedUpShop, has_same_ending: bool) -> None:
    lagging = LogDirectory(await lose_old_disk(shop))
    await shop.wait_for_holders()
    order = await shop.sell(is_invoiced=True)
    await shop.back_up()
    await shop.cluster.stop("anna")
    current = holder.get_directory(shop.cluster["cora"].data_dir, shop.anna.context.member_id)
    sizes = current.get_sizes()
    for name in (max(sizes), *filter(backups.is_pack, sizes)):
        lagging.get_path(name).unlink()
        forge_generation(shop, lagging.path, name, records.FileRecord("padding", os.urandom(sizes[name])))
        if has_same_ending:
            current.append(name, sizes[name], lagging.get_path(name).read_bytes()[sizes[name] :], 1)
    for member in ("bert", "cora"):
        url = shop.cluster[member].node.url
        with pytest.raises(restore.SeveralBranchesError) as raised:
            await shop.restore(url)
        _thiefs, own = raised.value.branches
        problems = (await shop.restore(url, branch=own)).problems
        assert shop.list_restored_orders() == {order}
        assert "are missing" not in restore.format_problems(problems)
        shutil.rmtree(shop.target.path)


async def test_owner_can_insist_on_holders_that_a_thief_has_filled_with_junk(
    shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch
) -> None:
    order = await shop.sell()
    await shop.back_up()
    await shop.cluster.stop("anna")
    for name, number in product(("bert", "cora"), range(30)):
        junk = format_name(0, MAX_NUMBER - number, b"junk")
        holder.append(shop.cluster[name].context, shop.anna.context.member_id, junk, 0, b"x")
    monkeypatch.setattr("coopnode.node.runtime.backups.download.MAX_WASTED_MS", 1)
    with pytest.raises(NodeError, match="--patient"):
        await shop.restore()
    result = await run_cli(
        shop.target.path, "restore", "--patient", "--from", shop.cluster["bert"].node.url, stdin=SHEET
    )
    assert result.exit_code == 0, result.output
    assert shop.list_restored_orders() == {order}


async def test_roster_from_before_the_sheet_keeps_no_later_order_from_a_file_restore(
    shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch
) -> None:
    bert = shop.cluster["bert"]
    old_rosters = [await bert.node.write(lambda tx: build_roster_proof(tx, bert.context.require_coop()))]
    sheet = await shop.rotate_key(SHEET)
    await shop.save(b"in the file")
    file = write_file(shop.anna.context, shop.cluster.path)
    order = await shop.sell()
    await shop.back_up()
    await shop.cluster.stop("anna")

    def serve_old_roster_first(*arguments: Any) -> bytes:
        return old_rosters.pop() if old_rosters else build_roster_proof(*arguments)

    monkeypatch.setattr(chain_and_joining, "build_roster_proof", serve_old_roster_first)
    await shop.restore(str(file), sheet)
    assert (old_rosters, shop.list_restored_orders()) == ([], {order})


def get_end(directory: LogDirectory, name: str) -> LogPosition:
    *_, last = directory.iter_entries(name, directory.get_size(name))
    return last.next_position


@pytest.mark.parametrize("planted", ["another identity", "no identity", "vault key"])
async def test_uncommitted_ending_changes_nothing(shop: BackedUpShop, planted: str) -> None:
    store = LogDirectory(await lose_old_disk(shop))
    order = await shop.sell()
    await shop.save(b"new")
    await shop.cluster.stop("anna")
    own_keys = shop.anna.context.keys
    keys = {
        "another identity": shop.cluster["bert"].context.keys,
        "no identity": replace(own_keys, identity_log=()),
        "vault key": replace(own_keys, vault_seeds=(bytes(32),)),
    }[planted]
    append_as_thief(shop, store.path, get_end(store, max(store.get_sizes())), records.SnapshotRecord([], keys))
    await shop.restore()
    assert shop.list_restored_orders() == {order}
    assert bytes(32) not in keystore.load_keys(shop.target.keys, None).vault_seeds


async def test_copied_commit_vouches_for_nothing_that_a_thief_puts_before_it(shop: BackedUpShop) -> None:
    store = LogDirectory(await lose_old_disk(shop))
    await shop.wait_for_holders()
    await shop.save(b"early")
    name = max(store.get_sizes())
    position = get_end(store, name)
    await shop.save(b"late")
    await shop.cluster.stop("anna")
    later = list(store.iter_entries(name, store.get_size(name)))[position.number :]
    os.truncate(store.get_path(name), position.offset)
    append_as_thief(shop, store.path, position, records.FileRecord("columns.json", b"planted"))
    sign_again(later, store, get_end(store, name), shop.anna.context.keys.signing_seed)
    await shop.restore()
    assert shop.get_restored_note() == b"late"
    assert not (shop.target.path / "columns.json").exists()


async def test_generation_builds_on_no_other_version_of_its_base(shop: BackedUpShop) -> None:
    store = LogDirectory(await lose_old_disk(shop))
    await shop.wait_for_holders()
    await shop.save(b"new")
    for member in ("anna", "cora"):
        await shop.cluster.stop(member)
    *_, base, latest = sorted(store.get_sizes())
    size = store.get_size(base)
    seeds = [keystore.parse_recovery_key(SHEET)]
    # Encrypting the same content again gives another version of the same size, as a thief could by padding.
    *_, last = store.iter_entries(base, size)
    key = backups.unwrap_commit_key(last, *seeds)
    plaintext = backups.decrypt_entry(last, key)
    key = replace(key, wrapped=last.wrapped_key)
    data, _ = backups.encrypt_entry(last.position, plaintext, key, shop.anna.context.keys.signing_seed, bytes(12))
    os.truncate(store.get_path(base), last.position.offset)
    store.append(base, last.position.offset, data, 1)
    assert store.get_size(base) == size
    problems = (await shop.restore()).problems
    assert shop.get_restored_note() == b"old", f"{latest} was applied"
    assert "was left out" in restore.format_problems(problems)


async def test_restore_warns_if_only_a_replaced_key_vouches_for_the_backup(shop: BackedUpShop) -> None:
    store = await lose_old_disk(shop)
    await shop.rotate_key(None)
    for name in ("anna", "cora"):
        await shop.cluster.stop(name)
    shutil.rmtree(store)
    forge_generation(shop, store, format_name(0, MAX_NUMBER, b"evil"))
    assert "a key that you have since replaced" in restore.format_problems((await shop.restore()).problems)


@pytest.mark.parametrize(("key", "value"), [("coop_id", None), ("coop_id", b"other"), ("genesis", b"junk")])
async def test_branch_with_a_broken_database_hides_no_other(shop: BackedUpShop, key: str, value: bytes | None) -> None:
    store = await lose_old_disk(shop)
    await shop.save(b"new")
    await shop.cluster.stop("anna")
    with closing(open_database(DataDirectory(shop.cluster.path / "old disk").database)) as database:
        database.write(lambda tx: tx.meta.set(key, value))
    forge_generation(shop, store, format_name(0, MAX_NUMBER, b"evil"))
    with pytest.raises(restore.SeveralBranchesError) as raised:
        await shop.restore()
    _thiefs, own = raised.value.branches
    await shop.restore(branch=own)
    assert shop.get_restored_note() == b"new"


async def test_holder_who_gives_one_entry_at_a_time_is_asked_last(
    shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch
) -> None:
    for number in range(20):
        await shop.save(b"%d" % number)
    await shop.cluster.stop("anna")
    read = MemberStore.read
    offsets = []

    async def trickle(store: MemberStore, name: str, offset: int, size: int) -> bytes:
        data = await read(store, name, offset, size)
        if store.label == "cora":
            await asyncio.sleep(0.2)
            return data
        offsets.append(offset)
        return data[: 4 + int.from_bytes(data[:4])].ljust(size, b"\0")

    monkeypatch.setattr(MemberStore, "read", trickle)
    await shop.restore()
    assert shop.get_restored_note() == b"19"
    assert 0 < len(offsets) < 10


def sign_false_roster(founder: NodeContext, coop_state: CoopState, *key_changes: bytes) -> bytes:
    """Return a roster proof that the founder has signed alone, as the only teller of the genesis."""
    coop = founder.require_coop()
    log = [entry.signed.to_bytes() for identity in coop.identities.values() for entry in identity.log]
    log += key_changes
    epoch = create_genesis_state(coop.genesis).teller_epoch
    header = blocks.BlockHeader(epoch, coop_state.slot, bytes(32), coop_state.time_ms, coop_state.state_hash, bytes(32))
    vote = statements.sign_statement(
        "final",
        member_id=founder.member_id,
        epoch=0,
        revision=1,
        coop_id=coop.coop_id,
        seed=founder.keys.signing_seed,
        fields={"teller_epoch": epoch, "slot": header.slot, "block": header.block_id},
    )
    genesis = founder.database.read(lambda tx: tx.blocks.get_genesis())
    assert genesis is not None
    step = state_proofs.StateProofStep(blocks.HeaderCertificate((header,), (vote,)))
    return state_proofs.encode_roster_proof(state_proofs.encode_state_proof(genesis, log, [step]), coop_state, log)


async def test_founder_cannot_make_a_restore_build_on_an_invented_key(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with run_cluster(tmp_path) as cluster:
        bert, anna, _ = await cluster.create_coop("bert", "anna", "cora")
        shop = BackedUpShop(cluster, anna)
        await shop.wait_for_holders()
        await shop.save(b"kept")
        await cluster.stop("anna")
        own = anna.context.keys.identity
        with patch.object(keystore, "hash_recovery_key", return_value=own.current.next_hash):
            claim = keystore.generate_claim_keys(own.log, 1, os.urandom)[0].identity_log[-1]
        invented = decode_identity_statement(claim)
        true_state = bert.context.require_state()
        entry = dataclasses.replace(
            true_state.members[own.member_id], identity_id=invented.statement_id, key=invented.key, epoch=1
        )
        roster = sign_false_roster(bert.context, true_state.with_member(entry), claim)
        monkeypatch.setattr(chain_and_joining, "build_roster_proof", lambda *_: roster)
        assert "a false key of yours" in restore.format_problems((await shop.restore()).problems)
        restored = keystore.load_keys(shop.target.keys, None).identity
        assert resolve_identity(restored.log, own.member_id, own.current.statement_id).current == restored.current


async def test_holders_cannot_end_the_backup_quietly(shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch) -> None:
    await shop.save(b"kept")
    monkeypatch.setattr(holder, "build_listing", lambda *_: HolderListing([], [], 2, takes_backups=False))
    monkeypatch.setattr(holder, "append", lambda *_: AppendOutcome.CONFLICT)
    for _ in range(4):
        await shop.save(b"lost")
    shop.advance_clocks(3)
    await shop.back_up()
    assert shop.get_report().findings[0].code == "stopped"
