"""Tests for when a head may be published, including on restored and duplicated nodes."""

from __future__ import annotations

import json
import shutil
from contextlib import suppress
from functools import partial

import pytest

from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.runtime.rpc_schemas import TakeOverPublishing
from coopnode.node.state import fork_report, high_water_mark, keystore
from coopnode.node.state.context import NodeContext
from coopnode.node.state.publisher import MAX_MERGE_WAIT_MS, NUMBER_SERIES_KEY, HaltReason, PublisherPhase
from coopnode.node.storage import StorageError, Transaction
from coopnode.protocol.catalog.head import ZERO_HASH, StreamId, StreamVersion
from coopnode.protocol.limits import EPOCHS_PER_KEY, MAX_CLOCK_SKEW_MS, MAX_DELTA_OPS, STREAM_MEMBERS
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import MINUTE_US, FakeClock, InMemoryCoop, get_head_versions, sign_head
from tests.support.rpc import rpc

pytestmark = pytest.mark.batch


@pytest.fixture
def trio(net: InMemoryCoop) -> InMemoryCoop:
    """Return three members, of whom anna has published one listing."""
    net.create_coop("anna", "bert", "cora")
    net.publish_listings("anna", {"flour": "first"})
    return net


def assert_versions_unique(net: InMemoryCoop, name: str) -> None:
    """Assert that no two sent heads of a member share a version."""
    seen: dict[StreamVersion, bytes] = {}
    for version, head_id in get_head_versions(net.sent, net[name].member_id):
        assert seen.setdefault(version, head_id) == head_id, version


def get_phase(net: InMemoryCoop, name: str = "anna") -> PublisherPhase:
    return net[name].phase


def restart(net: InMemoryCoop, name: str, clock: FakeClock | None = None) -> None:
    if name in net.members:
        net.stop(name)
    net.start(name, clock)


# Normal operation


def test_sole_member_publishes_without_waiting_for_peers(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    net.publish_listings("anna", {"flour": "first"})
    assert get_phase(net) is PublisherPhase.READY
    restart(net, "anna")
    net.publish_listings("anna", {"flour": "second"})
    head = net["anna"].own_head
    assert head is not None
    assert (head.version.epoch, head.record_count, net["anna"].get_titles()) == (0, 2, {"flour": "second"})


def test_restarted_node_publishes_while_a_member_is_away(trio: InMemoryCoop) -> None:
    trio.stop("cora")
    trio.offline.add("anna")
    restart(trio, "anna")
    trio.publish_listings("anna", {"flour": "second"})
    assert (trio["anna"].phase, trio["anna"].get_titles()) == (PublisherPhase.READY, {"flour": "second"})
    trio.offline.clear()
    trio.connect("anna", "bert")
    assert trio["bert"].get_titles(trio["anna"]) == {"flour": "second"}
    assert trio["anna"].version.epoch == 0, "nothing was lost, so the epoch is unchanged"
    assert trio["anna"].context.database.read(fork_report.load_report) == fork_report.ForkReport()


def has_caught_up(net: InMemoryCoop) -> bool:
    return net["anna"].context.consensus.catch_up.is_complete


def test_three_peers_suffice_to_catch_up_in_large_coop(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cora", "dora", "emil", "fine")
    restart(net, "anna")
    net.connect("anna", "bert", "cora")
    assert not has_caught_up(net)
    net.connect("anna", "dora")
    assert has_caught_up(net)


def _publish_contact(tx: Transaction, context: NodeContext, *, urls: list[str]) -> None:
    context.publish_contact(tx, urls)


@pytest.mark.parametrize("has_endpoint", [False, True])
def test_outbound_only_node_ignores_unreachable_peers(trio: InMemoryCoop, has_endpoint: bool) -> None:
    """bert has an endpoint and cora has none. If anna has none either, she and cora can never connect."""
    for name, urls in (("anna", ["http://192.0.2.1"] * has_endpoint), ("bert", ["http://192.0.2.2"]), ("cora", [])):
        trio.run_operation(name, partial(_publish_contact, urls=urls))
    trio.sync_blocks()
    restart(trio, "anna")
    trio.connect("anna", "bert")
    assert has_caught_up(trio) is not has_endpoint
    trio.connect("anna", "cora")
    assert has_caught_up(trio)


def test_no_op_edit_publishes_no_head(trio: InMemoryCoop) -> None:
    before = trio["anna"].own_head
    sent = len(trio.sent)
    trio.publish_listings("anna", {"flour": "first", "nobody": None})
    assert trio["anna"].own_head == before
    assert len(trio.sent) == sent
    assert trio["anna"].context.database.read(lambda tx: tx.pending_edits.count()) == 0


def test_head_over_max_ops_has_no_deltas(trio: InMemoryCoop) -> None:
    trio.publish_listings("anna", {f"sku-{number}": "title" for number in range(MAX_DELTA_OPS)})
    head = trio["anna"].own_head
    assert head is not None
    assert (head.delta_op_count, head.record_count) == (MAX_DELTA_OPS, MAX_DELTA_OPS + 2)
    assert head.since_rev > 0
    assert head.prev != ZERO_HASH
    trio.publish_listings("anna", {f"sku-{number}": "other" for number in range(MAX_DELTA_OPS + 1)})
    head = trio["anna"].own_head
    assert head is not None
    assert (head.delta_op_count, head.since_rev, head.record_count) == (0, 0, MAX_DELTA_OPS + 3)
    assert trio["bert"].get_titles(trio["anna"]) == trio["anna"].get_titles()


def test_revisions_increase_when_clock_goes_back(trio: InMemoryCoop) -> None:
    versions = [trio["anna"].version]
    for number in range(3):
        trio.clock.tick(-1)
        trio.publish_listings("anna", {"flour": f"edition {number}"})
        versions.append(trio["anna"].version)
    assert [version.rev - versions[0].rev for version in versions] == [0, 1, 2, 3]


def test_correcting_a_fast_clock_starts_new_epoch(trio: InMemoryCoop) -> None:
    trio.stop("anna")
    ahead = FakeClock(trio.clock.now_us + MAX_CLOCK_SKEW_MS * 1_000 + 60_000_000)
    trio.start("anna", ahead)
    trio.connect("anna")
    trio.publish_listings("anna", {"flour": "dated ahead"})
    assert trio["bert"].get_titles(trio["anna"]) == {"flour": "first"}, "peers defer the future-dated head"
    ahead.now_us = trio.clock.now_us
    trio.publish_listings("anna", {"flour": "dated right"})
    assert trio["anna"].version == (1, trio.clock.now_us)
    assert trio["bert"].get_titles(trio["anna"]) == {"flour": "dated right"}
    assert_versions_unique(trio, "anna")


def test_product_added_with_a_fast_clock_is_published_again(trio: InMemoryCoop) -> None:
    restart(trio, "anna", FakeClock(trio.clock.now_us + 120 * MINUTE_US))
    trio.publish_listings("anna", {"rye": "dated ahead"})
    assert "rye" not in trio["bert"].get_titles(trio["anna"])
    restart(trio, "anna")
    trio.connect("anna")
    assert trio["bert"].get_titles(trio["anna"]) == {"flour": "first", "rye": "dated ahead"}
    assert trio["anna"].version == (1, trio.clock.now_us)


# High-water mark


def get_mark_version(net: InMemoryCoop, name: str) -> StreamVersion | None:
    mark = high_water_mark.load_mark(net.get_data_dir(name).high_water)
    return None if mark is None else mark.version


def queue_and_publish(tx: Transaction, context: NodeContext) -> None:
    tx.pending_edits.add([("other", b"key", b"\xa1x")])
    context.publish(tx)


def test_mark_is_written_before_head_is_announced(trio: InMemoryCoop) -> None:
    anna = trio["anna"].context
    _, post_commit = anna.commit(queue_and_publish, anna)
    assert get_mark_version(trio, "anna") == post_commit.published[0].head.version


@pytest.mark.parametrize("how", ["crash", "savepoint"])
def test_head_that_was_never_committed_is_no_sign_of_a_restore(trio: InMemoryCoop, how: str) -> None:
    anna = trio["anna"].context
    before = trio["anna"].version

    def publish_and_undo(tx: Transaction) -> None:
        tx.begin_savepoint()
        queue_and_publish(tx, anna)
        if how == "crash":
            raise KeyboardInterrupt
        tx.end_savepoint(roll_back=True)

    trio.clock.tick()
    with suppress(KeyboardInterrupt):
        anna.write(publish_and_undo)
    restart(trio, "anna")
    trio.connect("anna")
    assert trio["anna"].version == before
    assert trio["anna"].context.database.read(lambda tx: tx.meta.get(NUMBER_SERIES_KEY)) is None


def test_mark_behind_database_is_updated_at_start(trio: InMemoryCoop) -> None:
    """A crash can leave this state. Peers are served from the database."""
    old = high_water_mark.load_mark(trio.get_data_dir("anna").high_water)
    trio.publish_listings("anna", {"flour": "second"})
    assert old is not None
    high_water_mark.save_mark(trio.get_data_dir("anna").high_water, old)
    restart(trio, "anna")
    assert get_mark_version(trio, "anna") == trio["anna"].version
    trio.connect("anna")
    assert trio["anna"].version.epoch == 0


def test_failed_mark_write_is_repeated_with_the_next_write(trio: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    def raise_disk_full(*_: object) -> None:
        raise OSError("The disk is full")

    monkeypatch.setattr(high_water_mark, "save_mark", raise_disk_full)
    trio.publish_listings("anna", {"flour": "second"})
    assert trio["bert"].get_titles(trio["anna"]) == {"flour": "second"}
    monkeypatch.undo()
    trio["anna"].context.write(lambda tx: None)
    assert get_mark_version(trio, "anna") == trio["anna"].version


def get_store_nonce(net: InMemoryCoop, name: str) -> bytes | None:
    return net[name].context.database.read(lambda tx: tx.meta.get("store_nonce"))


@pytest.mark.parametrize("how", ["missing", "damaged", "another nonce", "higher"])
def test_mismatched_mark_is_treated_as_restore(trio: InMemoryCoop, how: str) -> None:
    trio.stop("anna")
    path = trio.get_data_dir("anna").high_water
    content = json.loads(path.read_bytes())
    if how == "missing":
        path.unlink()
    elif how == "damaged":
        path.write_bytes(b'{"store_nonce": 5')
    else:
        content.update({"store_nonce": "00" * 8} if how == "another nonce" else {"rev": content["rev"] + 1})
        path.write_text(json.dumps(content))
    trio.start("anna")
    nonce = get_store_nonce(trio, "anna")
    bert = trio["bert"].member_id
    assert trio["anna"].context.database.read(lambda tx: tx.peers.get_cursor(bert)) is None
    assert nonce is not None
    assert nonce.hex() != content["store_nonce"], "peers' cursors for this database are invalidated"
    trio.clock.tick()
    trio.connect("anna")
    assert trio["anna"].version == (1, trio.clock.now_us), "a new epoch starts even without changes"
    assert trio["bert"].get_titles(trio["anna"]) == {"flour": "first"}
    restart(trio, "anna")
    trio.connect("anna")
    trio.publish_listings("anna", {"flour": "second"})
    assert trio["anna"].version.epoch == 1, "the epoch advances only once"
    assert_versions_unique(trio, "anna")


def test_failed_transaction_undoes_a_recovery(trio: InMemoryCoop) -> None:
    anna = trio["anna"].context
    lost = sign_head(trio["anna"], StreamVersion(0, trio.clock.now_us + 1)).signed.to_bytes()

    def notice_and_fail(tx: Transaction) -> None:
        anna.notice_branches(tx, [lost])
        assert anna.publisher.phase is PublisherPhase.MERGING
        raise StorageError("The disk is full")

    with pytest.raises(StorageError):
        anna.write(notice_and_fail)
    assert (anna.publisher.phase, anna.publisher.state.branches) == (PublisherPhase.READY, {})


# Restored data directories


def test_restored_database_recovers_state_from_peers(trio: InMemoryCoop) -> None:
    trio.back_up("anna", "backup")
    trio.start("anna")
    trio.connect("anna")
    trio.publish_listings("anna", {"flour": "second", "rye": "new"})
    published = trio["anna"].version
    trio.stop("anna")
    trio.restore("anna", "backup", only=["node.db"])
    trio.offline.add("anna")
    anna = trio.start("anna")
    trio.publish_listings("anna", {"salt": "edited after the restore"})
    assert anna.get_titles() == {"flour": "first", "salt": "edited after the restore"}
    trio.offline.clear()
    trio.connect("anna", "bert")
    assert anna.get_titles() == {"flour": "second", "rye": "new", "salt": "edited after the restore"}
    assert anna.version > StreamVersion(published.epoch + 1, 0)
    assert trio["cora"].get_titles(anna) == anna.get_titles()
    assert_versions_unique(trio, "anna")


def test_restored_directory_keeps_epoch_if_nothing_was_lost(trio: InMemoryCoop) -> None:
    trio.back_up("anna", "backup")
    trio.restore("anna", "backup")
    trio.start("anna")
    trio.connect("anna")
    trio.publish_listings("anna", {"flour": "second"})
    assert trio["anna"].version.epoch == 0


def test_head_without_records_holds_up_publishing_briefly_and_once(trio: InMemoryCoop) -> None:
    restart(trio, "anna")
    anna = trio["anna"]
    lost = sign_head(
        anna, StreamVersion(5, trio.clock.now_us + 1), state_root=b"r" * 32, record_count=1, record_bytes=9
    )
    anna.ingest(ItemKind.HEAD, lost.signed.to_bytes())
    trio.publish_listings("anna", {"rye": "new"})
    assert (get_phase(trio), anna.get_titles()) == (PublisherPhase.MERGING, {"flour": "first"})
    trio.clock.tick(MAX_MERGE_WAIT_MS / 60_000)
    trio.run_checks("anna")
    assert trio["bert"].get_titles(anna) == {"flour": "first", "rye": "new"}
    assert anna.version > lost.version
    anna.ingest(ItemKind.HEAD, lost.signed.to_bytes())
    assert get_phase(trio) is PublisherPhase.READY


# Duplicate nodes


def start_duplicates(net: InMemoryCoop) -> None:
    """Copy anna's data directory and start both nodes without connecting them to each other."""
    net.back_up("anna", "copy")
    for name in ("anna", "copy"):
        net.start(name)
        net.offline.add({"anna": "copy", "copy": "anna"}[name])
        net.connect(name, "bert", "cora")
        net.offline.clear()


def test_duplicate_nodes_halt_until_one_takes_over(trio: InMemoryCoop) -> None:
    start_duplicates(trio)
    assert [trio[name].phase for name in ("anna", "copy")] == [PublisherPhase.READY] * 2
    trio.clock.tick()
    trio.publish_listings("anna", {"flour": "of anna"})
    assert trio["copy"].phase is PublisherPhase.HALTED
    assert trio["copy"].context.publisher.halt_reason is HaltReason.DUPLICATE_NODE
    trio.publish_listings("copy", {"rye": "of the copy"})
    assert trio["bert"].get_titles(trio["anna"]) == {"flour": "of anna"}
    with pytest.raises(NodeError, match="coopnode recover"):
        trio.run_operation("copy", rpc(CreateProposal), title="T")
    restart(trio, "copy")
    assert trio["copy"].phase is PublisherPhase.HALTED, "the halt survives a restart"
    trio.offline.add("anna")
    trio.clock.tick()
    trio.connect("copy")
    trio.run_operation("copy", rpc(TakeOverPublishing))
    assert get_phase(trio, "copy") is PublisherPhase.READY
    assert trio["cora"].get_titles(trio["copy"]) == {"flour": "of anna", "rye": "of the copy"}
    trio.offline.clear()
    trio.publish_listings("copy", {"salt": "after the takeover"})
    assert trio["anna"].phase is PublisherPhase.HALTED
    assert_versions_unique(trio, "anna")


def test_key_recovery_takes_nothing_from_a_running_thief(trio: InMemoryCoop) -> None:
    start_duplicates(trio)
    trio.clock.tick()
    trio.publish_listings("copy", {"flour": "of the thief"})
    assert get_phase(trio) is PublisherPhase.HALTED
    trio.stop("copy")
    trio.connect("anna")
    sheet = keystore.format_recovery_key(trio.recovery_seeds["anna"])
    trio.run_operation("anna", rpc(RotateKey), recovery_key=sheet)
    trio.connect("anna")
    assert trio["bert"].get_titles(trio["anna"]) == trio["anna"].get_titles() == {"flour": "first"}
    assert not trio["anna"].context.database.read(fork_report.load_report).has_other_copy


def test_key_recovery_empties_a_stream_that_only_the_thief_has_used(trio: InMemoryCoop) -> None:
    def read_account() -> bytes | None:
        stream = StreamId(trio["anna"].context.member_id, STREAM_MEMBERS)
        return trio["bert"].context.database.read(lambda tx: tx.catalogs.get(stream, "account", b"forged"))

    start_duplicates(trio)
    trio.clock.tick()
    trio["copy"].context.write(lambda tx: tx.pending_edits.add([("account", b"forged", b"\x80")]))
    trio.publish_listings("copy", {"flour": "of the thief"})
    assert read_account() is not None
    trio.stop("copy")
    trio.connect("anna")
    trio.run_operation("anna", rpc(RotateKey), recovery_key=keystore.format_recovery_key(trio.recovery_seeds["anna"]))
    trio.connect("anna")
    assert read_account() is None


def test_only_the_sheet_overrides_the_copy_that_replaced_our_key(trio: InMemoryCoop) -> None:
    start_duplicates(trio)
    trio.clock.tick()
    trio.run_operation("copy", rpc(RotateKey))
    trio.publish_listings("copy", {"flour": "of the copy"})
    trio.stop("copy")
    trio.connect("anna")
    assert trio["anna"].context.publisher.halt_reason is HaltReason.KEY_MISMATCH
    assert trio["anna"].get_titles() == {"flour": "first"}
    with pytest.raises(NodeError, match="no longer valid"):
        trio.run_operation("anna", rpc(RotateKey))
    sheet = keystore.format_recovery_key(trio.recovery_seeds["anna"])
    trio.run_operation("anna", rpc(RotateKey), recovery_key=sheet)
    trio.connect("anna")
    assert trio["bert"].get_titles(trio["anna"]) == trio["anna"].get_titles() == {"flour": "first"}


def test_edits_stay_pending_while_halted(trio: InMemoryCoop) -> None:
    anna = trio["anna"].context
    anna.write(anna.publisher.halt, HaltReason.DUPLICATE_NODE)
    trio.publish_listings("anna", {"rye": "waits"})
    restart(trio, "anna")
    trio.connect("anna")
    assert trio["anna"].phase is PublisherPhase.HALTED
    assert trio["anna"].get_titles() == {"flour": "first"}
    trio.run_operation("anna", rpc(TakeOverPublishing))
    assert trio["bert"].get_titles(trio["anna"]) == {"flour": "first", "rye": "waits"}
    assert trio["anna"].version.epoch == 1


def test_replayed_own_head_is_not_a_duplicate_node(trio: InMemoryCoop) -> None:
    anna = trio["anna"]
    old = anna.own_head
    assert old is not None
    trio.publish_listings("anna", {"flour": "second"})
    version = anna.version
    trio.submit_items("anna", "bert", ItemKind.HEAD, old.signed.to_bytes())
    assert (anna.phase, anna.version) == (PublisherPhase.READY, version)


# Keys


def test_key_rotation_starts_new_epoch_on_all_nodes(trio: InMemoryCoop) -> None:
    result = trio.run_operation("anna", rpc(RotateKey))
    assert result["epoch"] == trio["anna"].version.epoch == EPOCHS_PER_KEY
    assert trio["bert"].get_titles(trio["anna"]) == {"flour": "first"}
    trio.publish_listings("anna", {"flour": "with the new key"})
    assert trio["cora"].get_titles(trio["anna"]) == {"flour": "with the new key"}
    restart(trio, "anna")
    trio.connect("anna")
    trio.publish_listings("anna", {"flour": "after a restart"})
    assert trio["cora"].get_titles(trio["anna"]) == {"flour": "after a restart"}
    assert trio["cora"].get_rejections() == {}


def test_crash_after_writing_key_file_does_not_lock_member_out(trio: InMemoryCoop) -> None:
    database = trio.get_data_dir("anna").database
    trio.stop("anna")
    shutil.copy2(database, trio.path / "before.db")
    trio.start("anna")
    trio.connect("anna")
    trio.run_operation("anna", rpc(RotateKey))
    trio.stop("anna")
    mark = high_water_mark.load_mark(trio.get_data_dir("anna").high_water)
    shutil.copy2(trio.path / "before.db", database)
    assert mark is not None
    trio.clock.tick()
    trio.start("anna")
    trio.connect("anna")
    trio.publish_listings("anna", {"flour": "with the new key"})
    assert trio["bert"].get_titles(trio["anna"]) == {"flour": "with the new key"}
    member_identity = trio["anna"].context.require_coop().get_identity(trio["anna"].member_id)
    assert member_identity is not None
    assert len(member_identity.log) == 2
    assert_versions_unique(trio, "anna")
