"""Continuous backup between real nodes, to a directory and to a real S3 server, and restoring from each."""

from __future__ import annotations

import asyncio
import os
import re
import shutil
import subprocess
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import msgspec
import pytest
import urllib3
from minio import Minio

from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.node.governance.operator_alerts import get_alerts
from coopnode.node.inventory.rpc_schemas import AddListing, ListInventory, RemoveListing
from coopnode.node.runtime.backups import holder, records, restore, state
from coopnode.node.runtime.backups.own_stores import open_store
from coopnode.node.runtime.backups.status import describe_missing_period
from coopnode.node.runtime.backups.stores import MemberStore, StoreError
from coopnode.node.runtime.doctor.data_directory_checks import run_checks
from coopnode.node.runtime.recovery.rpc_schemas import DiagnoseNode
from coopnode.node.runtime.rpc_schemas import DismissOtherCopy, MergeOtherCopy, VerifyRecoverySheet
from coopnode.node.state import fork_report, key_acceptance, keystore, own_records
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.storage import Transaction, open_database
from coopnode.node.storage.change_log import BACKUP_STATE_KEY, ChangeLog
from coopnode.node.storage.engines import open_read_only
from coopnode.node.storage.image_store import ImageStore
from coopnode.node.storage.tables.inventory import InventoryFilter
from coopnode.protocol.backups import PACK_NUMBER, format_name, is_pack
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.encoding import unpack
from coopnode.protocol.p2p.backup_messages import AppendOutcome, BackupRequest
from coopnode.shop.notifications.security import get_backup_warnings
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from coopnode.shop.orders.rpc_schemas import CreateOrder
from coopnode.shop.orders.schemas import OrderItemInput
from tests.support.backed_up_node import SHEET, BackedUpNode, configure, patient_rounds, shop
from tests.support.backups import get_sheet, write_file
from tests.support.cli_runner import NodeCli
from tests.support.network import LiveNode, run_cluster, wait_until
from tests.support.order_environment import FLOUR
from tests.system.network import find_free_port

__all__ = ["patient_rounds", "shop"]


pytestmark = [pytest.mark.slow, pytest.mark.on_file]


async def test_sheet_restores_every_table_and_image_but_no_other_catalog(shop: BackedUpNode) -> None:
    anna = shop.anna
    bert = shop.cluster.nodes["bert"]
    assert shop.get_report().findings[0].code == "no_copy"
    await anna.node.write(lambda tx: tx.connection.execute("CREATE TABLE new (a, b, PRIMARY KEY (a)) WITHOUT ROWID"))
    await anna.add_listing("1", "Rye bread")
    await bert.add_listing("2", "Butter")
    await wait_until(lambda: anna.get_roots() == bert.get_roots())
    await shop.save(b"first secret")
    for sql in (
        "INSERT INTO new VALUES (1, 'x'), (2, 'y')",
        "UPDATE new SET a = 3 WHERE a = 1",
        "DELETE FROM new WHERE a = 2",
    ):
        await anna.node.write(lambda tx, sql: tx.connection.execute(sql), sql)
        await shop.back_up()
    await anna.add_listing("3", "Rolls")
    anna.data_dir.layouts.write_text("confirmed")
    image = os.urandom(600_000)
    name = ImageStore(anna.data_dir.images).add_encoded_image(image).hex()
    await shop.save(b"second secret")
    assert shop.get_report().is_current
    assert [image[1_000:1_016] in file.read_bytes() for file in shop.list_held(are_packs=True)] == [False, False]

    assert (await shop.restore()).problems == []

    assert (shop.get_restored_note(), ImageStore(shop.target.images).get_own_image(name)) == (b"second secret", image)
    assert shop.target.layouts.read_text() == "confirmed"
    with open_read_only(shop.target.database) as tx:
        assert tx.connection.execute("SELECT * FROM new").fetchall() == [(3, "x")]
        assert tx.connection.execute("SELECT DISTINCT member_id FROM streams").fetchall() == [(anna.context.member_id,)]
        assert tx.inventory.count(InventoryFilter()) == 2
    assert run_checks(shop.target, Environment(), None, None).is_healthy


@pytest.mark.parametrize("fault", ["old", "truncated", "forged"])
async def test_one_good_holder_is_enough_and_none_is_believed(shop: BackedUpNode, fault: str) -> None:
    await shop.save(b"old")
    size = shop.list_held()[0].stat().st_size
    old_ms = Environment().now_ms()
    await shop.save(b"new")
    data = shop.list_held()[0].read_bytes()
    damaged = {"old": data[:size], "truncated": data[:-1], "forged": data[:-8] + bytes(100)}[fault]
    for file, note in zip(shop.list_held(), (b"new", b"old"), strict=True):
        file.write_bytes(damaged)
        result = await shop.restore()
        assert shop.get_restored_note() == note
    assert result.missing_period_ms[0] <= old_ms
    assert any("forged" in str(problem) for problem in result.problems) == (fault == "forged")

    assert any("cut off" in str(problem) for problem in result.problems) or fault != "truncated"


async def test_failed_restores_overwrite_nothing(shop: BackedUpNode, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(NodeError, match="No backup for this recovery key"):
        await shop.restore()
    await shop.save(b"first")
    await shop.restore()
    await shop.save(b"second")
    with pytest.raises(NodeError, match="belongs to no member"):
        await shop.restore(sheet=keystore.format_recovery_key(bytes(32)))
    monkeypatch.setattr("coopnode.node.runtime.backups.search.WAIT_S", 0)
    with pytest.raises(NodeError, match="No member's node answered"):
        await shop.restore("http://127.0.0.1:1")
    with monkeypatch.context() as patch:
        patch.setattr(keystore, "save_keys", Mock(side_effect=InterruptedError))
        with pytest.raises(InterruptedError):
            await shop.restore()
    assert shop.get_restored_note() == b"first"
    await shop.restore()
    assert shop.get_restored_note() == b"second"


@pytest.mark.parametrize(
    "when", ["before the first backup", "in this generation", "in an earlier generation", "before a rotation"]
)
async def test_old_file_catches_up_with_the_sheet(shop: BackedUpNode, when: str) -> None:
    context = shop.anna.context
    if when != "before the first backup":
        await shop.save(b"old")
    file = write_file(context, shop.cluster.path)
    shop.advance_clocks(15 * (when == "in an earlier generation"))
    if when == "before a rotation":
        await shop.rotate_key(None)
    await shop.back_up()
    await shop.anna.add_listing("1", "Rye bread")
    await shop.save(b"new")
    await shop.cluster.stop("anna")
    await shop.restore(str(file))
    assert shop.get_restored_note() == b"new"
    restored = await shop.cluster.start(shop.target.path.name)
    await wait_until(lambda: len(restored.get_open_connections()) == 2)
    await restored.node.continuous_backup.run_round()
    assert not restored.context.database.read(fork_report.load_report).has_other_copy


async def test_backup_from_before_a_new_sheet_needs_both_sheets(shop: BackedUpNode) -> None:
    await shop.save(b"old")
    sheet = await shop.rotate_key(SHEET)
    with pytest.raises(NodeError, match="previous recovery sheet"):
        await shop.restore(sheet=sheet)
    await shop.restore(sheet=sheet, previous_key=SHEET)
    assert shop.get_restored_note() == b"old"
    await shop.save(b"new")
    assert ((await shop.restore(sheet=sheet)).problems, shop.get_restored_note()) == ([], b"new")
    with pytest.raises(NodeError, match="does not go back that far"):
        await shop.restore(sheet=sheet, before_ms=1)


async def test_restore_from_a_disconnected_disk_asks_the_members_too(shop: BackedUpNode) -> None:
    (disk := shop.cluster.path / "disk").mkdir()
    for directory, note in ((str(disk), b"old"), ("", b"new")):
        configure(shop.anna, backup_directory=directory)
        await shop.save(note)
    await shop.restore(str(disk))
    assert shop.get_restored_note() == b"new"


async def test_old_machine_cannot_undo_a_restore(shop: BackedUpNode) -> None:
    await shop.save(b"old")
    await shop.restore()
    await shop.cluster.start(shop.target.path.name)
    await wait_until(lambda: shop.anna.phase is PublisherPhase.HALTED)
    with pytest.raises(NodeError, match="restored on another machine"):
        await shop.rotate_key(SHEET)


@pytest.mark.parametrize("source", ["sheet", "file"])
async def test_restore_to_before_a_theft_undoes_prices_but_not_sales(shop: BackedUpNode, source: str) -> None:
    anna = shop.anna
    bert = shop.cluster["bert"]
    stream = StreamId(anna.context.member_id, 0)

    async def offer(sku: str, price_minor: int, quantity: int) -> None:
        listing = {"title": sku, "price_minor": price_minor, "currency": "EUR"}
        await anna.node.execute(AddListing(sku, listing, quantity * 1_000))

    def read_copy(collection: str, field: str) -> dict[bytes, Any]:
        rows = bert.context.database.read(lambda tx: list(tx.catalogs.iter_records(stream, collection)))
        return {key.rstrip(b"\0"): unpack(value)[field] for key, value in rows}

    await offer("oil", 900, 10)
    await shop.back_up()
    file = write_file(anna.context, shop.cluster.path)
    await offer("rye", 400, 10)
    await shop.back_up()
    theft_ms = Environment().now_ms()
    await wait_until(lambda: Environment().now_ms() > theft_ms)
    await offer("oil", 1, 7)
    await anna.node.execute(RemoveListing("rye"))
    await offer("fake", 100, 1)
    policies = [("policy", kind.encode(), {"kind": kind}) for kind in ("no_pickup", "closings")]
    await anna.node.run_action(lambda tx: own_records.publish_records(tx, anna.context, policies))
    await shop.back_up()
    await wait_until(lambda: len({str(sorted(live.get_roots().items())) for live in shop.cluster.nodes.values()}) == 1)
    await shop.cluster.stop("anna")

    await shop.restore(str(file) if source == "file" else "", before_ms=theft_ms)
    restored = await shop.cluster.start(shop.target.path.name)

    await wait_until(lambda: read_copy("listing", "price_minor") == {b"oil": 900, b"rye": 400})
    assert read_copy("stock", "quantity_milli").items() >= {(b"oil", 7_000), (b"rye", 0)}
    assert read_copy("policy", "kind") == {b"closings": "closings"}
    inventory = await restored.node.execute(ListInventory())
    assert [(item.sku, item.quantity) for item in inventory.listings] == [("oil", "7"), ("rye", "0")]
    assert restored.context.database.read(lambda tx: tx.meta.get("suspect_until_ms")), "returning orders are marked"
    await restored.add_listing("salt", "Salt")
    restored = await shop.cluster.restart(restored.name)
    await wait_until(lambda: restored.phase is PublisherPhase.READY)
    assert len((await restored.node.execute(ListInventory())).listings) == 3, "the rollback happens only once"


async def test_thief_cannot_displace_backups_but_they_expire(shop: BackedUpNode) -> None:
    await shop.save(b"good")
    theft_ms = Environment().now_ms() + 1
    originals = shop.list_held()
    shop.advance_clocks(14)
    await shop.save(b"ruined")
    bert = shop.cluster.nodes["bert"]
    outcome = holder.append(bert.context, shop.anna.context.member_id, originals[0].stem, 0, b"junk")
    assert outcome is AppendOutcome.CONFLICT
    shop.advance_clocks(13)
    await bert.node.read(holder.prune, bert.context)
    await shop.restore(before_ms=theft_ms)
    assert (shop.get_restored_note(), originals[0].exists()) == (b"good", True)
    shop.advance_clocks(2)
    await bert.node.read(holder.prune, bert.context)
    assert [file.exists() for file in originals] == [False, True]
    assert len(shop.list_held()) == 3


@pytest.mark.parametrize("fault", ["full", "damaged", "forgetful", "offline"])
async def test_failing_holder_is_replaced(shop: BackedUpNode, fault: str) -> None:
    configure(shop.anna, backup_holders=1)
    await shop.save(b"first")
    [file] = shop.list_held()
    name = file.parents[3].name
    if fault == "full":
        configure(shop.cluster.nodes[name], backup_quota_mb=0)
    elif fault == "forgetful":
        file.unlink()
        await shop.back_up()
        file.unlink()
    elif fault == "damaged":
        file.write_bytes(bytes(file.stat().st_size))
    else:
        await shop.cluster.stop(name)
    await shop.save(b"second")
    await shop.back_up()
    assert [copy.label for copy in shop.get_report().copies if copy.problem] == [name]
    await shop.restore(shop.cluster.nodes["cora" if name == "bert" else "bert"].node.url)
    assert shop.get_restored_note() == b"second"


async def test_late_news_of_a_thief_does_not_halt_the_recovered_node(shop: BackedUpNode) -> None:
    stolen_key = shop.anna.context.keys.identity.current.key
    await shop.rotate_key(SHEET)
    await shop.anna.node.halt_publishing("a thief answered", bytes(8), stolen_key)
    assert shop.anna.phase is PublisherPhase.READY


async def test_disk_image_goes_on_in_a_branch_of_its_own(shop: BackedUpNode) -> None:
    await shop.save(b"old")
    await shop.cluster.stop("anna")
    shutil.copytree(shop.anna.data_dir.path, shop.target.path)
    shop.anna = await shop.cluster.start("anna")
    await shop.save(b"new")
    await shop.cluster.stop("anna")
    image = await shop.cluster.start(shop.target.path.name)
    held = {file: file.read_bytes() for file in shop.list_held()}
    shop.anna = image
    for _ in range(3):
        await shop.save(b"image")
        shop.advance_clocks(15)
        await shop.prune()
    assert image.phase is PublisherPhase.READY
    assert image.context.database.read(fork_report.load_report).newer_backups
    assert {file: file.read_bytes() for file in held} == held, "the true backup is untouched"
    await shop.cluster.stop(image.name)
    with pytest.raises(restore.SeveralBranchesError) as error:
        await shop.restore()
    for branch, note in zip(error.value.branches, (b"image", b"new"), strict=True):
        await shop.restore(branch=branch)
        assert shop.get_restored_note() == note


@pytest.mark.parametrize("is_asked_for", [False, True])
async def test_holder_keeps_the_last_backup_while_its_owner_asks_for_it(
    shop: BackedUpNode, monkeypatch: pytest.MonkeyPatch, *, is_asked_for: bool
) -> None:
    """An owner who is halted writes nothing, like one who has moved to other holders, but keeps asking."""
    await shop.save(b"last")
    bert = shop.cluster.nodes["bert"]
    anna_id = shop.anna.context.member_id
    directory = holder.get_directory(bert.data_dir, anna_id)
    real_time_ns = time.time_ns
    for days in (16, 32, 48):
        monkeypatch.setattr(time, "time_ns", lambda days=days: real_time_ns() + days * DAY_MS * 10**6)
        fields = {"updated_at_ms": shop.anna.context.env.now_ms(), "group": b""}
        heartbeat = await shop.anna.node.write(shop.anna.context.sign_statement, "heartbeat", fields)
        await bert.node.ingest_items([(heartbeat.kind, heartbeat.data)], None)
        await bert.node.read(holder.prune, bert.context)
        if is_asked_for:
            holder.retire(bert.context, anna_id, ())
    assert bool(directory.list_logs()) == is_asked_for


@pytest.mark.parametrize("is_dismissed", [False, True])
async def test_sale_that_a_restore_missed_is_kept_until_its_owner_decides(
    shop: BackedUpNode, *, is_dismissed: bool
) -> None:
    await shop.anna.node.execute(AddListing("flour", FLOUR, quantity_milli=10_000))
    await shop.back_up()
    sizes = {file: file.stat().st_size for file in shop.list_held()}
    lost = (await shop.anna.node.execute(CreateOrder([OrderItemInput(sku="flour", quantity=3)]))).id
    await shop.back_up()
    await shop.cluster.stop("anna")
    complete = {file: file.read_bytes() for file in sizes}
    for file, size in sizes.items():  # as if the holder with the sale were off
        file.write_bytes(complete[file][:size])
    await shop.restore()
    for file, data in complete.items():
        file.write_bytes(data)
    shop.anna = await shop.cluster.start(shop.target.path.name)
    await shop.wait_for_holders()
    await shop.save(b"restored")
    assert (len(shop.list_held()), [copy.problem for copy in shop.get_report().copies]) == (4, ["", ""])
    assert [accident.code for accident in (await shop.anna.node.execute(DiagnoseNode())).accidents] == ["outdated_copy"]
    if is_dismissed:
        await shop.anna.node.execute(DismissOtherCopy())
    for _ in range(4):
        await shop.back_up()
        shop.advance_clocks(13)
        for name in ("bert", "cora"):
            await shop.cluster[name].node.read(holder.prune, shop.cluster[name].context)
    assert [file.exists() for file in sizes] == [not is_dismissed] * 2
    if not is_dismissed:
        assert (await shop.anna.node.execute(MergeOtherCopy(secret=SHEET))).orders == [lost]
    await shop.back_up()
    assert not shop.anna.context.database.read(fork_report.load_report).has_other_copy


async def test_old_image_adds_the_sales_in_its_backup_and_joins_the_branches(shop: BackedUpNode) -> None:
    async def sell(live: LiveNode, quantity: int) -> str:
        request = CreateOrder([OrderItemInput(sku="flour", quantity=quantity)])
        return (await live.node.execute(request)).id

    await shop.anna.node.execute(AddListing("flour", FLOUR, quantity_milli=10_000))
    await shop.back_up()
    await shop.cluster.stop("anna")
    shutil.copytree(shop.anna.data_dir.path, shop.target.path)
    shop.anna = await shop.cluster.start("anna")
    lost = await sell(shop.anna, 3)
    await shop.anna.node.continuous_backup.run_round()
    await shop.cluster.stop("anna")
    image = await shop.cluster.start(shop.target.path.name)
    service = image.node.continuous_backup
    await service.run_round()
    await sell(image, 2)
    with pytest.raises(NodeError, match="No backup of another copy"):
        await image.node.execute(MergeOtherCopy(secret=keystore.format_recovery_key(bytes(32))))
    assert (await image.node.execute(MergeOtherCopy(secret=SHEET))).orders == [lost]
    assert (await image.node.execute(ListInventory())).listings[0].quantity == "5"
    assert not image.context.database.read(fork_report.load_report).has_other_copy
    assert not image.data_dir.other_copies.exists()
    await service.run_round()
    await shop.cluster.stop(image.name)
    assert ((await shop.restore()).notes, len(shop.list_restored_orders())) == ([], 2)


async def put_back_old_image(shop: BackedUpNode, rotation: str) -> tuple[LiveNode, str]:
    """Start an image that lacks two sales, of 3 and 1 out of 10, and return it with the current recovery key."""
    await shop.anna.node.execute(AddListing("flour", FLOUR, quantity_milli=10_000))
    await shop.back_up()
    await shop.cluster.stop("anna")
    shutil.copytree(shop.anna.data_dir.path, shop.target.path)
    shop.anna = await shop.cluster.start("anna")
    await shop.anna.node.execute(CreateOrder([OrderItemInput(sku="flour", quantity=3)]))
    sheet = SHEET
    if rotation != "none":
        sheet = await shop.rotate_key(SHEET if rotation == "recovery" else None) or SHEET
    await shop.anna.node.execute(CreateOrder([OrderItemInput(sku="flour", quantity=1)]))
    await shop.anna.node.continuous_backup.run_round()
    await shop.cluster.stop("anna")
    image = await shop.cluster.start(shop.target.path.name)
    if rotation == "none":
        await image.node.continuous_backup.run_round()
    else:
        await wait_until(lambda: image.phase is PublisherPhase.HALTED)
    return image, sheet


@pytest.mark.parametrize("rotation", ["plain", "recovery", "none"])
async def test_new_keys_on_an_old_image_leave_a_warning_until_its_lost_orders_are_added(
    shop: BackedUpNode, rotation: str
) -> None:
    image, sheet = await put_back_old_image(shop, rotation)
    if rotation != "none":
        with pytest.raises(NodeError, match="--recovery"):
            await image.node.execute(RotateKey())
    await image.node.execute(RotateKey(sheet))
    await wait_until(lambda: image.context.database.read(key_acceptance.is_accepted, image.context))
    await image.node.continuous_backup.run_round()
    (accident,) = (await image.node.execute(DiagnoseNode())).accidents
    assert accident.code == "outdated_copy"
    assert "previous recovery sheet" in str(accident.advice)
    assert "outdated_copy" in [alert.code for alert in await image.node.read(get_alerts, image.context)]
    assert len((await image.node.execute(MergeOtherCopy(secret=sheet))).orders) == 2
    assert (await image.node.execute(ListInventory())).listings[0].quantity == "6"
    assert image.context.database.read(fork_report.load_report) == fork_report.ForkReport()


@pytest.mark.parametrize(
    ("answer", "options", "quantity", "codes"),
    [("y", (), "6", []), ("n", (), "10", []), ("", ("--from", "backup"), "6", []), ("", (), "10", ["outdated_copy"])],
)
async def test_recover_asks_who_replaced_the_key(
    shop: BackedUpNode,
    monkeypatch: pytest.MonkeyPatch,
    *,
    answer: str,
    options: tuple[str, ...],
    quantity: str,
    codes: list[str],
) -> None:
    monkeypatch.setattr("coopnode.node.cli.commands.recover.is_interactive", lambda: bool(answer))
    _, sheet = await put_back_old_image(shop, "plain")
    await shop.cluster.stop(shop.target.path.name)
    cli = NodeCli(shop.cluster.path)
    cli.home = shop.target.path
    result = await asyncio.to_thread(cli.invoke, "recover", "--yes", *options, stdin=f"{sheet}\n{answer}\n")
    assert "by a thief or by you" in result.stdout
    assert ("Added or updated 2 orders." in result.stdout) == (quantity == "6"), result.output
    assert ("Run `coopnode recover` again" in result.stdout) == bool(codes)
    image = await shop.cluster.start(shop.target.path.name)
    await wait_until(lambda: image.context.publisher.is_confirmed)
    assert (await image.node.execute(ListInventory())).listings[0].quantity == quantity
    assert [accident.code for accident in (await image.node.execute(DiagnoseNode())).accidents] == codes


@pytest.mark.parametrize("is_compared_before", [False, True])
async def test_copy_that_was_merged_from_its_files_is_not_reported_again_by_a_holder(
    shop: BackedUpNode, monkeypatch: pytest.MonkeyPatch, is_compared_before: bool
) -> None:
    await shop.save(b"old")
    await shop.cluster.stop("anna")
    shutil.copytree(shop.anna.data_dir.path, shop.target.path)
    shop.anna = await shop.cluster.start("anna")
    await shop.save(b"new")
    await shop.cluster.stop("anna")
    image = await shop.cluster.start(shop.target.path.name)
    service = image.node.continuous_backup
    await image.node.execute(MergeOtherCopy(str(shop.anna.data_dir.path)))
    held = set(shop.list_held())
    if is_compared_before:  # The comparison read the database just before the merge was committed.
        monkeypatch.setattr("coopnode.node.runtime.backups.replica._load_accounts", lambda _: ({}, set()))
    await service.run_round()
    assert not image.context.database.read(fork_report.load_report).newer_backups
    assert len(set(shop.list_held()) - held) == 2, "each holder has a new generation"


async def test_holder_cannot_raise_an_alarm_by_replaying_entries(shop: BackedUpNode) -> None:
    await shop.save(b"first")
    file = shop.list_held()[0]
    file.write_bytes(file.read_bytes() * 2)
    await shop.back_up()
    assert (await shop.anna.node.execute(DiagnoseNode())).accidents == []


async def test_holders_cannot_raise_an_alarm_by_passing_its_backup_on(shop: BackedUpNode) -> None:
    configure(shop.anna, backup_holders=1)
    await shop.save(b"first")
    held = shop.list_held()[0].parents[1]
    shutil.copytree(held, shop.cluster.nodes["cora" if "bert" in held.parts else "bert"].data_dir.held_backups)
    configure(shop.anna, backup_holders=2)
    await shop.save(b"second")
    assert (await shop.anna.node.execute(DiagnoseNode())).accidents == []


async def test_thief_can_neither_backdate_changes_nor_crowd_out_the_recovery(
    shop: BackedUpNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(holder, "MAX_LOGS", 10)
    await shop.save(b"good")
    theft_ms = Environment().now_ms() + 1
    shop.advance_clocks(1)
    shop.anna.context.env = Environment(now_ms=lambda: theft_ms - 1)
    await shop.save(b"ruined")
    bert = shop.cluster.nodes["bert"].context
    anna_id = shop.anna.context.member_id
    for number in range(1, 10):
        holder.append(bert, anna_id, format_name(0, number, b"junk"), 0, b"junk")
    await shop.restore(before_ms=theft_ms)
    assert shop.get_restored_note() == b"good"
    await shop.anna.node.execute(RotateKey(SHEET))
    await wait_until(lambda: bert.require_coop().identities[anna_id].current.era == 1)
    await shop.save(b"recovered")
    assert [copy.problem for copy in shop.get_report().copies] == ["", ""]


async def test_tenant_neither_relies_on_its_host_nor_holds_backups(shop: BackedUpNode) -> None:
    bert = shop.cluster.nodes["bert"]
    cora = shop.cluster.nodes["cora"]
    for tenant in (shop.anna, cora):
        configure(tenant, hosted_by=bert.node.url)
    await shop.save(b"first")
    assert (shop.list_held(), shop.get_report().findings[0].code) == ([], "no_copy")


@pytest.fixture
def s3_url(tmp_path: Path) -> Iterator[str]:
    if shutil.which("minio") is None:
        pytest.skip("minio is not installed")
    address = f"127.0.0.1:{find_free_port()}"
    environment = {
        **os.environ,
        "MINIO_ROOT_USER": "shop",
        "MINIO_ROOT_PASSWORD": "top/secret",
        "MINIO_UPDATE": "off",
        "MINIO_BROWSER": "off",
    }
    with subprocess.Popen(
        ["minio", "server", "--quiet", "--address", address, tmp_path / "s3"], env=environment
    ) as server:
        try:
            pool = urllib3.PoolManager(
                retries=urllib3.Retry(200, backoff_factor=0.1, backoff_max=0.3, status_forcelist=[503])
            )
            Minio(address, "shop", "top/secret", secure=False, http_client=pool).make_bucket("backups")
            yield f"http://shop:top%2Fsecret@{address}/backups/mill"
        finally:
            server.kill()


@pytest.mark.parametrize("setting", ["backup_directory", "backup_s3_url"])
async def test_coop_of_one_uses_its_own_storage(tmp_path: Path, request: pytest.FixtureRequest, setting: str) -> None:
    location = request.getfixturevalue("s3_url") if setting == "backup_s3_url" else str(tmp_path)
    async with run_cluster(tmp_path) as cluster:
        [anna] = await cluster.create_coop("anna", settings={"anna": {setting: location}})
        shop = BackedUpNode(cluster, anna)
        note = os.urandom(700_000)
        for value, days in ((b"first", 15), (b"second", 0), (note, 0)):
            await shop.save(value)
            shop.advance_clocks(days)
        assert shop.get_report().is_current == (setting == "backup_s3_url"), "the directory is on the same disk"
        assert "secret" not in str(shop.get_report())
        store = open_store(location, anna.context.member_id, lambda: anna.context.env.now_ms() + 15 * DAY_MS)
        await store.retire([stored.name for stored in await store.list_logs() if stored.retired_ms])
        assert len(await store.list_logs()) == 1
        await shop.restore(location)
        assert shop.get_restored_note() == note
        restored = await cluster.start(shop.target.path.name)
        assert restored.phase is PublisherPhase.READY


def test_missing_period_within_one_minute_does_not_look_empty() -> None:
    assert "00:00 UTC and 1 Jan 1970, 00:01 UTC" in str(describe_missing_period(10_000, 40_000).text)
    assert "without a backup on 2 Jan 1970" in str(describe_missing_period(0, 86_400_000).text)


async def test_holder_that_has_just_gone_off_is_not_said_to_have_the_newest_backup(shop: BackedUpNode) -> None:
    await shop.save(b"first")
    assert "kept by bert, cora." in str(shop.get_report().findings[0].text)
    await shop.cluster.stop("bert")
    await shop.save(b"second")
    assert "kept by cora." in str(shop.get_report().findings[0].text)


async def test_confirmed_orders_and_invoices_survive_the_disk(
    shop: BackedUpNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    await shop.wait_for_holders()
    await shop.back_up()
    tunnel = Mock(wraps=shop.anna.node.peer_client.request)
    monkeypatch.setattr(shop.anna.node.peer_client, "request", tunnel)
    monkeypatch.setattr("coopnode.node.runtime.backups.service.NEXT_STORE_DELAY_S", 60)
    for replica in shop.anna.node.continuous_backup._replicas.values():
        replica.next_check_ms = 2**60
    sizes = {file: file.stat().st_size for file in shop.list_held()}
    orders = {await shop.sell(is_invoiced=True)}
    assert sum(file.stat().st_size > size for file, size in sizes.items()) >= 1
    orders.update(await asyncio.gather(*(shop.sell() for _ in range(3))))
    assert (tunnel.call_count, shop.get_report().unprotected_order_count) == (0, 0), "on the open connection"
    with open_read_only(shop.anna.data_dir.database) as tx:
        documents = ChangeLog(tx.connection).hash_documents()
    await shop.cluster.stop("anna")
    assert (await shop.restore()).problems == []
    assert shop.list_restored_orders() == orders
    with open_read_only(shop.target.database) as tx:
        assert ChangeLog(tx.connection).hash_documents() == documents != set()


async def test_order_tries_the_next_holder_and_then_goes_on_unprotected(
    shop: BackedUpNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    await shop.back_up()
    answers = asyncio.Event()
    silent = set[bytes]()
    silent_count = 1

    async def answer_late(live: LiveNode, connection: Any, request: BackupRequest) -> Any:
        if len(silent) < silent_count or live.context.member_id in silent:
            silent.add(live.context.member_id)
            await answers.wait()
        return await holder.serve_append(live.context, connection, request)

    for name in ("bert", "cora"):
        shop.cluster[name].node.gossiper.request_handlers[BackupRequest] = partial(answer_late, shop.cluster[name])
    await shop.sell()
    assert (len(silent), shop.get_report().unprotected_order_count) == (1, 0)
    silent_count = 2
    monkeypatch.setattr("coopnode.node.runtime.backups.service.MAX_CONFIRMATION_S", 0.05)
    await shop.sell()
    await shop.sell()
    assert "Orders without a backup: 2." in str(shop.get_report().findings[0].text)
    answers.set()
    while shop.get_report().unprotected_order_count:
        await shop.back_up()
    assert shop.get_report().is_current


async def test_blobs_are_sent_once_and_an_erased_document_leaves_within_30_days(shop: BackedUpNode) -> None:
    def count_copies() -> Counter[str]:
        """Read Bert's packs as the sheet can."""
        directory = holder.get_directory(shop.cluster["bert"].data_dir, shop.anna.context.member_id)
        seeds = [keystore.parse_recovery_key(SHEET)]
        entries = (directory.iter_entries(log.name, log.size) for log in directory.list_logs() if is_pack(log.name))
        found = (record for log in entries for record, _ in records.iter_records(log, seeds))
        return Counter(record.name for record in found if isinstance(record, records.FileRecord))

    async def pass_days(days: int) -> None:
        shop.advance_clocks(days)
        await shop.save(b"%d" % shop.anna.context.env.now_ms())
        await shop.prune()

    image = ImageStore(shop.anna.data_dir.images).add_encoded_image(os.urandom(100_000)).hex()
    await shop.back_up()
    erased = await shop.sell(is_invoiced=True)
    await shop.sell(is_invoiced=True)
    shop.anna = await shop.cluster.restart("anna")
    for days in (0, 14, 14):
        await pass_days(days)
    packs = shop.list_held(are_packs=True)
    assert (list(count_copies().values()), len(packs)) == ([1, 1, 1], 4)
    assert max(file.stat().st_size for file in shop.list_held()) < 30_000, "no snapshot holds an invoice"

    await shop.anna.node.write(lambda tx: tx.messages.erase_private_parts(bytes.fromhex(erased)))
    for days in (14, 14):
        await pass_days(days)
    assert (list(count_copies().values()), image in count_copies()) == ([1, 1], True)
    assert len(set(packs) & set(shop.list_held(are_packs=True))) == 2, "the image's pack stays"
    assert (await shop.restore()).problems == []


async def test_documents_that_a_restore_did_not_get_are_kept_and_added_later(shop: BackedUpNode) -> None:
    def hash_documents(data_dir: DataDirectory) -> set[bytes]:
        with open_read_only(data_dir.database) as tx:
            return ChangeLog(tx.connection).hash_documents()

    await shop.back_up()
    order = await shop.sell(is_invoiced=True)
    await shop.back_up()
    documents = hash_documents(shop.anna.data_dir)
    packs = {file: file.read_bytes() for file in shop.list_held(are_packs=True)}
    for file in packs:
        file.unlink()
    with pytest.raises(NodeError, match="could not be restored in full"):
        await shop.anna.node.execute(VerifyRecoverySheet(SHEET))
    await shop.cluster.stop("anna")
    assert "the files of 1 invoices, are missing" in str((await shop.restore()).problems[0])
    assert (shop.list_restored_orders(), hash_documents(shop.target)) == ({order}, set())

    file, data = packs.popitem()  # as if this holder had been off
    file.write_bytes(data)
    shop.anna = await shop.cluster.start(shop.target.path.name)
    await shop.wait_for_holders()
    for _ in range(3):
        await shop.back_up()
        shop.advance_clocks(13)
        await shop.prune()
    await shop.anna.node.execute(MergeOtherCopy(secret=SHEET))
    assert hash_documents(shop.target) == documents
    assert shop.anna.context.database.read(fork_report.load_report) == fork_report.ForkReport()


async def test_holders_of_the_previous_release_get_new_packs_before_theirs_expire(
    shop: BackedUpNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(holder, "HOLDER_VERSION", 1)
    await shop.sell(is_invoiced=True)
    await shop.back_up()
    expiring = [*shop.list_held(), *shop.list_held(are_packs=True)]
    shop.advance_clocks(14)
    await shop.back_up()
    for file in expiring:
        file.unlink()
    assert ((await shop.restore()).problems, len(shop.list_restored_orders())) == ([], 1)


async def test_restore_tries_again_after_a_timeout(shop: BackedUpNode, monkeypatch: pytest.MonkeyPatch) -> None:
    await shop.sell(is_invoiced=True)
    await shop.back_up()
    read = MemberStore.read
    tried = set[tuple[str, str]]()

    async def fail_once(store: MemberStore, name: str, offset: int, size: int) -> bytes:
        if (store.label, name) not in tried:
            tried.add((store.label, name))
            raise StoreError("it does not answer")
        return await read(store, name, offset, size)

    monkeypatch.setattr(MemberStore, "read", fail_once)
    assert ((await shop.restore()).problems, len(tried)) == ([], 4)


@pytest.mark.parametrize("cause", ["full", "off"])
async def test_stopped_backup_fails_doctor_and_notifies(shop: BackedUpNode, cause: str) -> None:
    def get_state() -> tuple[bool, list[str]]:
        context = shop.anna.context
        arguments = context, "", DeliveryChannel.EMAIL
        warnings = context.database.read(partial(get_backup_warnings, shop.anna.node.backups), *arguments)
        errors = run_checks(shop.anna.data_dir, context.env, None, None).errors
        return any(error.component == "backup" for error in errors), [warning.body["kind"] for warning in warnings]

    await shop.save(b"first")
    for name in ("bert", "cora"):
        if cause == "full":
            configure(shop.cluster[name], backup_quota_mb=0)
        else:
            await shop.cluster.stop(name)
    await shop.save(b"second")
    if cause == "off":
        assert get_state() == (False, []), "members may switch off for the night"
        shop.advance_clocks(1)
        await shop.back_up()
    assert get_state() == (True, ["backup"])


async def test_sheet_is_asked_for_once_a_year(shop: BackedUpNode) -> None:
    def is_due() -> bool:
        return "sheet_test_due" in [finding.code for finding in shop.get_report().findings]

    await shop.sell()
    await shop.back_up()
    shop.advance_clocks(364)
    assert not is_due()
    shop.advance_clocks(1)
    with pytest.raises(NodeError, match="not your current recovery key"):
        await shop.anna.node.execute(VerifyRecoverySheet(get_sheet("bert")))
    assert is_due()
    result = await shop.anna.node.execute(VerifyRecoverySheet(SHEET))
    assert (result.order_count, result.places, is_due()) == (1, ["bert", "cora"], False)


async def test_five_years_of_twenty_invoices_a_day_fit_the_default_quota(shop: BackedUpNode) -> None:
    async def measure() -> tuple[int, int, int]:
        """Return the bytes of a holder's packs, of the generation that has just ended, and of a new snapshot."""
        await shop.back_up()
        shop.advance_clocks(14)
        await shop.back_up()
        *_, ended, snapshot = (file.stat().st_size for file in shop.list_held() if "bert" in file.parts)
        return sum(file.stat().st_size for file in shop.list_held(are_packs=True)) // 2, ended, snapshot

    await shop.sell()
    _, _, empty_bytes = await measure()
    for _ in range(5):
        await shop.sell(is_invoiced=True)
    pack_bytes, ended_bytes, snapshot_bytes = await measure()
    # Three snapshots exist for a moment, and the changes of four weeks.
    kept_per_order = (pack_bytes + 3 * (snapshot_bytes - empty_bytes)) / 5
    total_bytes = 5 * 365 * 20 * kept_per_order + 28 * 20 * (ended_bytes - empty_bytes) / 5
    assert 1e9 < total_bytes < shop.anna.context.config.backup_quota_mb * 1e6


async def test_log_that_is_replaced_during_a_slow_comparison_raises_no_alarm(
    shop: BackedUpNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    await shop.save(b"old")
    writer = shop.anna.node.continuous_backup._writer
    read = MemberStore.read

    async def read_late(store: MemberStore, name: str, offset: int, size: int) -> bytes:
        writer.directory.get_path(name).unlink(missing_ok=True)
        return await read(store, name, offset, size)

    monkeypatch.setattr(MemberStore, "read", read_late)
    await shop.back_up()
    assert not shop.anna.context.database.read(fork_report.load_report).has_other_copy


async def test_long_run_goes_on_in_a_new_generation(shop: BackedUpNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coopnode.node.runtime.backups.writer.MAX_COMMITS", 2)
    for number in range(5):
        await shop.save(b"%d" % number)
    assert len(shop.list_held()) == 2 * 3
    assert ((await shop.restore()).problems, shop.get_restored_note()) == ([], b"4")


async def test_restore_needs_no_choice_if_the_holders_lack_the_end_of_the_previous_chain(shop: BackedUpNode) -> None:
    await shop.save(b"first")
    sizes = {file: file.stat().st_size for file in shop.list_held()}
    await shop.save(b"second")
    shop.advance_clocks(14)
    await shop.save(b"third")
    for file, size in sizes.items():
        os.truncate(file, size)
    assert ((await shop.restore()).notes, shop.get_restored_note()) == ([], b"third")


async def test_restore_needs_no_choice_after_a_rollback_to_the_previous_release(shop: BackedUpNode) -> None:
    def rewrite_state(tx: Transaction) -> None:
        tx.meta.set(BACKUP_STATE_KEY, msgspec.msgpack.encode({"known_sizes": state.load_state(tx).known_sizes}))

    await shop.save(b"before")
    await shop.cluster.stop("anna")
    with closing(open_database(shop.anna.data_dir.database)) as database:
        database.write(rewrite_state)
    shop.anna = await shop.cluster.start("anna")
    await shop.wait_for_holders()
    await shop.save(b"after")
    assert ((await shop.restore()).notes, shop.get_restored_note()) == ([], b"after")


def test_generation_of_the_previous_release_includes_those_before_it() -> None:
    first, second, third = (format_name(0, number, b"name") for number in (1, 2, 3))
    sizes = {second: 500, format_name(0, PACK_NUMBER + 1, b"name"): 100}
    assert [min(state.get_included_size(sizes, name), 999) for name in (first, second, third)] == [999, 500, 0]


async def test_only_the_chosen_branch_is_added(shop: BackedUpNode) -> None:
    await shop.sell()
    await shop.back_up()
    await shop.cluster.stop("anna")
    orders = []
    for name in ("own", "thief"):
        shutil.copytree(shop.cluster.path / "anna", shop.cluster.path / name)
        shop.anna = await shop.cluster.start(name)
        orders.append(await shop.sell())
        await shop.back_up()
        await shop.cluster.stop(name)
    node = (await shop.cluster.start("anna")).node
    await node.continuous_backup.run_round()
    with pytest.raises(NodeError, match="choose a branch") as error:
        await node.execute(MergeOtherCopy(secret=SHEET))
    _, own = re.findall(r"Branch (\w+):", str(error.value))
    assert (await node.execute(MergeOtherCopy(secret=SHEET, branch=own))).orders == orders[:1]
    assert len(node.context.database.read(fork_report.load_report).newer_backups) == 1
