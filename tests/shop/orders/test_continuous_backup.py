"""Orders and invoices in the continuous backup, and after a restore from it."""

from __future__ import annotations

import asyncio
import os
import re
import shutil
from collections import Counter
from functools import partial
from typing import Any
from unittest.mock import Mock

import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.node.governance.operator_alerts import get_alerts
from coopnode.node.inventory.rpc_schemas import AddListing, ListInventory
from coopnode.node.p2p.cut_off import get_cut_off_since_ms
from coopnode.node.p2p.peer_client import BACKUPS_PATH
from coopnode.node.runtime.backups import holder, records
from coopnode.node.runtime.backups.service import ContinuousBackup
from coopnode.node.runtime.backups.stores import MemberStore, StoreError
from coopnode.node.runtime.doctor.data_directory_checks import run_checks
from coopnode.node.runtime.recovery.rpc_schemas import DiagnoseNode
from coopnode.node.runtime.rpc_schemas import DismissOtherCopy, MergeOtherCopy, VerifyRecoverySheet
from coopnode.node.state import fork_report, key_acceptance, keystore
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.storage.change_log import ChangeLog
from coopnode.node.storage.engines import open_read_only
from coopnode.node.storage.image_store import ImageStore
from coopnode.protocol.backups import is_pack
from coopnode.protocol.p2p.backup_messages import BackupRequest
from coopnode.shop.notifications.security import get_backup_warnings
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from coopnode.shop.orders.rpc_schemas import CreateOrder
from coopnode.shop.orders.schemas import OrderItemInput
from tests.support.backed_up_node import SHEET, configure, patient_rounds
from tests.support.backed_up_shop import BackedUpShop, shop
from tests.support.backups import get_sheet
from tests.support.cli_runner import NodeCli
from tests.support.network import LiveNode, wait_until
from tests.support.order_environment import FLOUR

__all__ = ["patient_rounds", "shop"]


pytestmark = pytest.mark.on_file


@pytest.mark.parametrize("is_dismissed", [False, True])
async def test_sale_that_a_restore_missed_is_kept_until_its_owner_decides(
    shop: BackedUpShop, *, is_dismissed: bool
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


async def test_old_image_adds_the_sales_in_its_backup_and_joins_the_branches(shop: BackedUpShop) -> None:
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


async def put_back_old_image(shop: BackedUpShop, rotation: str) -> tuple[LiveNode, str]:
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
    shop: BackedUpShop, rotation: str
) -> None:
    image, sheet = await put_back_old_image(shop, rotation)
    if rotation != "none":
        with pytest.raises(NodeError, match="--recovery"):
            await image.node.execute(RotateKey())
    await image.node.execute(RotateKey(sheet))
    await wait_until(lambda: image.context.database.read(key_acceptance.is_accepted, image.context))
    await image.node.continuous_backup.run_round()
    # The new key drops the connections, and the note that the node is cut off outlasts that for a moment.
    await wait_until(lambda: image.context.database.read(get_cut_off_since_ms) is None)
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
    shop: BackedUpShop,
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


async def test_confirmed_orders_and_invoices_survive_the_disk(
    shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch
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
    tunneled = [call for call in tunnel.call_args_list if call.args[1].startswith(BACKUPS_PATH)]
    assert (tunneled, shop.get_report().unprotected_order_count) == ([], 0), "on the open connection"
    with open_read_only(shop.anna.data_dir.database) as tx:
        documents = ChangeLog(tx.connection).hash_documents()
    await shop.cluster.stop("anna")
    assert (await shop.restore()).problems == []
    assert shop.list_restored_orders() == orders
    with open_read_only(shop.target.database) as tx:
        assert ChangeLog(tx.connection).hash_documents() == documents != set()


async def test_order_tries_the_next_holder_and_then_goes_on_unprotected(
    shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch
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


async def test_blobs_are_sent_once_and_an_erased_document_leaves_within_30_days(shop: BackedUpShop) -> None:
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


async def test_documents_that_a_restore_did_not_get_are_kept_and_added_later(shop: BackedUpShop) -> None:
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
    shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch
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


async def test_restore_tries_again_after_a_timeout(shop: BackedUpShop, monkeypatch: pytest.MonkeyPatch) -> None:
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
async def test_stopped_backup_fails_doctor_and_notifies(shop: BackedUpShop, cause: str) -> None:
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
        shop.anna.node.continuous_backup = ContinuousBackup(shop.anna.node)
        await shop.back_up()
        assert get_state() == (False, []), "this node was off too, and has only just started"
        shop.advance_clocks(1)
        await shop.back_up()
    assert get_state() == (True, ["backup"])


async def test_sheet_is_asked_for_once_a_year(shop: BackedUpShop) -> None:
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


async def test_five_years_of_twenty_invoices_a_day_fit_the_default_quota(shop: BackedUpShop) -> None:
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


async def test_only_the_chosen_branch_is_added(shop: BackedUpShop) -> None:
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
