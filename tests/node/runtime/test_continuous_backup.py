"""Continuous backup between real nodes, to a directory and to a real S3 server, and restoring from each."""

from __future__ import annotations

import asyncio
import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import msgspec
import pytest
import urllib3
from aiohttp import web
from minio import Minio

from coopnode.common.environment import Environment
from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.node.inventory.rpc_schemas import AddListing, ListInventory, RemoveListing
from coopnode.node.runtime.backups import holder, restore, service, state, status
from coopnode.node.runtime.backups.own_stores import open_store
from coopnode.node.runtime.backups.status import describe_missing_period
from coopnode.node.runtime.backups.stores import MemberStore
from coopnode.node.runtime.doctor.data_directory_checks import run_checks
from coopnode.node.runtime.recovery.rpc_schemas import DiagnoseNode
from coopnode.node.runtime.rpc_schemas import MergeOtherCopy
from coopnode.node.state import fork_report, keystore, own_records
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.state.supervision import cancel_tasks
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import Transaction, open_database
from coopnode.node.storage.change_log import BACKUP_STATE_KEY
from coopnode.node.storage.engines import open_read_only
from coopnode.node.storage.image_store import ImageStore
from coopnode.node.storage.tables.inventory import InventoryFilter
from coopnode.protocol.backups import PACK_NUMBER, format_name
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.encoding import unpack
from coopnode.protocol.p2p.backup_messages import AppendOutcome
from tests.support.backed_up_node import SHEET, BackedUpNode, configure, patient_rounds, shop
from tests.support.backups import write_file
from tests.support.network import run_cluster, wait_until
from tests.support.ports import find_free_port

__all__ = ["patient_rounds", "shop"]


pytestmark = pytest.mark.on_file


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
    asked_first = next(file for file in shop.list_held() if "bert" in file.parts)
    asked_first.write_bytes(bytes(len(data)))
    await shop.restore()
    assert shop.get_restored_note() == b"new"
    asked_first.write_bytes(data)
    shutil.rmtree(shop.target.path)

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
    with pytest.raises(NodeError, match=r"belongs to no member.*try another member's address"):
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


async def test_member_without_the_backup_extension_is_not_blamed(
    shop: BackedUpNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    build_listing = Mock(side_effect=web.HTTPNotFound)
    monkeypatch.setattr(holder, "build_listing", build_listing)
    await shop.save(b"first")
    call_count = build_listing.call_count
    await shop.save(b"second")
    assert build_listing.call_count == call_count > 0
    assert [finding.code for finding in shop.get_report().findings] == ["no_copy"]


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


@pytest.mark.parametrize("is_holder_off", [False, True])
async def test_idle_rounds_do_not_rewrite_the_progress(
    shop: BackedUpNode, monkeypatch: pytest.MonkeyPatch, is_holder_off: bool
) -> None:
    context = shop.anna.context
    backup = shop.anna.node.continuous_backup
    await shop.back_up()
    if is_holder_off:
        await shop.cluster.stop("cora")
    monkeypatch.setattr(service, "INTERVAL_S", 0.01)
    monkeypatch.setattr(backup, "run_round", rounds := AsyncMock(wraps=backup.run_round))
    monkeypatch.setattr(status, "save_progress", saves := Mock(wraps=status.save_progress))

    async def count_saves_during_visits() -> int:
        saves.reset_mock()
        for _ in range(10):
            rounds.reset_mock()
            context.wakeups.notify(NodeChange.NETWORK)
            await wait_until(lambda: rounds.called, "for a round")
        return saves.call_count

    async def wait_for_copy_since(time_ms: int) -> None:
        await wait_until(lambda: (shop.get_report().newest_copy_ms or 0) >= time_ms, "for a newer copy")

    task = asyncio.create_task(backup.run())
    try:
        # The new co-op may still be storing its first statements and addresses.
        assert 0 in [await count_saves_during_visits() for _ in range(5)]
        changed_ms = context.env.now_ms()
        await shop.anna.add_listing("1", "Rye bread")
        await wait_for_copy_since(changed_ms)
        await count_saves_during_visits()
        asked_ms = context.env.now_ms()
        await shop.anna.node.read(status.build_shop_report, context)
        await wait_for_copy_since(asked_ms)
        monkeypatch.setattr(service, "IDLE_INTERVAL_S", 0.05)
        context.wakeups.notify(NodeChange.NETWORK)
        await wait_for_copy_since(context.env.now_ms() + 100)
    finally:
        await cancel_tasks(task)
        await backup.stop()
