"""Stateful test that no sequence of edits, crashes, restores and clock jumps reuses a version."""

from __future__ import annotations

import shutil
import tempfile
from pathlib import Path

from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from coopnode.node.state.context import NodeContext
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog.head import StreamId, StreamVersion
from coopnode.protocol.catalog.records import LISTING
from coopnode.protocol.encoding import encode, unpack
from coopnode.protocol.limits import STREAM_MEMBERS
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import InMemoryCoop, MemberNode

PRIVATE_COLLECTION = "discount"


def get_private_records(holder: MemberNode, author: MemberNode) -> dict[str, str]:
    """Return the members-only records of `author` that `holder` stores."""
    stream = StreamId(author.member_id, STREAM_MEMBERS)
    rows = holder.context.database.read(lambda tx: dict(tx.catalogs.iter_records(stream, PRIVATE_COLLECTION)))
    return {key.decode(): unpack(value)["text"] for key, value in rows.items()}


class RestoreMachine(RuleBasedStateMachine):
    """Backs up, restores and crashes anna's node while bert observes."""

    def __init__(self) -> None:
        super().__init__()
        self.path = Path(tempfile.mkdtemp(prefix="restores-"))
        self.net = InMemoryCoop(self.path)
        self.used: dict[tuple[int, StreamVersion], bytes] = {}
        """Head IDs by (stream number, version)."""
        self.backups = 0
        self.edits = 0
        self.expected_public: dict[str, str] = {}
        """Acknowledged edits that no restore can have undone."""
        self.expected_private: dict[str, str] = {}
        """The same for the members-only stream."""

    def teardown(self) -> None:
        self.net.close()
        shutil.rmtree(self.path)

    @initialize()
    def begin(self) -> None:
        self.net.create_coop("anna", "bert")

    @rule(sku=st.sampled_from("abcd"))
    def edit(self, sku: str) -> None:
        self.edits += 1
        self.net.publish_listings("anna", {sku: f"edit {self.edits}"})
        self.expected_public[sku] = f"edit {self.edits}"

    @rule(name=st.sampled_from("ab"))
    def edit_private_record(self, name: str) -> None:
        self.edits += 1

        def put(tx: Transaction, context: NodeContext) -> None:
            tx.pending_edits.add([(PRIVATE_COLLECTION, name.encode(), encode({"text": f"edit {self.edits}"}))])
            context.publish(tx)

        self.net.run_operation("anna", put)
        self.expected_private[name] = f"edit {self.edits}"

    @rule(sku=st.sampled_from("abcd"))
    def crash_before_commit(self, sku: str) -> None:
        context = self.net["anna"].context

        def publish_and_crash(tx: Transaction) -> None:
            tx.pending_edits.add([(LISTING, sku.encode(), b"\x81\xa5title\xa4lost")])
            context.publish(tx)
            raise KeyboardInterrupt

        try:
            context.write(publish_and_crash)
        except KeyboardInterrupt:
            self.restart()

    @rule()
    def restart(self) -> None:
        self.net.stop("anna")
        self.start()

    def start(self) -> None:
        """Start anna, who reaches nobody until she reconnects."""
        self.net.offline.add("anna")
        self.net.start("anna")

    @rule()
    def reconnect(self) -> None:
        self.net.offline.clear()
        self.net.connect("anna")

    @rule(seconds=st.integers(-100, 200))
    def shift_clock(self, seconds: int) -> None:
        self.net.clock.tick(seconds / 60)

    @precondition(lambda self: self.backups < 3)
    @rule()
    def back_up(self) -> None:
        self.net.back_up("anna", f"backup {self.backups}")
        self.backups += 1
        self.start()

    @precondition(lambda self: self.backups)
    @rule(number=st.integers(0, 2), whole=st.booleans(), mark_too=st.booleans())
    def restore(self, number: int, whole: bool, mark_too: bool) -> None:
        files = None if whole else ["node.db", "high-water.json"] if mark_too else ["node.db"]
        self.net.stop("anna")
        self.net.restore("anna", f"backup {number % self.backups}", only=files)
        self.start()
        self.expected_public.clear()
        self.expected_private.clear()

    @rule()
    def delete_mark(self) -> None:
        self.net.stop("anna")
        self.net.get_data_dir("anna").high_water.unlink(missing_ok=True)
        self.start()

    @invariant()
    def no_version_is_used_twice(self) -> None:
        """Check every head that either node stores."""
        for member in self.net.members.values():
            items = member.context.database.read(lambda tx: tx.gossip_items.list_by_kind(ItemKind.HEAD))
            for head in (catalog_head.decode_head(item.data) for item in items):
                if head.stream.member_id == self.net["anna"].member_id:
                    first_id = self.used.setdefault((head.stream.number, head.version), head.head_id)
                    assert first_id == head.head_id
            assert member.context.database.read(lambda tx: tx.gossip_items.list_evidence()) == []

    @invariant()
    def ready_node_agrees_with_peer(self) -> None:
        if not self.net.members:
            return
        anna = self.net["anna"]
        bert = self.net["bert"]
        assert anna.phase is PublisherPhase.READY
        assert {sku: anna.get_titles().get(sku) for sku in self.expected_public} == self.expected_public
        private = get_private_records(anna, anna)
        assert {name: private.get(name) for name in self.expected_private} == self.expected_private
        if anna.context.publisher.is_confirmed:
            assert bert.get_titles(anna) == anna.get_titles()
            assert get_private_records(bert, anna) == private


class RecoveringRestoreMachine(RestoreMachine):
    """Also checks that reconnecting at the end always makes the member ready again."""

    def teardown(self) -> None:
        if "anna" in self.net.members:
            self.reconnect()
            assert self.net["anna"].phase is PublisherPhase.READY
            self.edit("a")
            self.ready_node_agrees_with_peer()
            self.no_version_is_used_twice()
        super().teardown()


TestRestores = RecoveringRestoreMachine.TestCase
TestRestores.settings = settings(
    max_examples=25,
    stateful_step_count=14,
    deadline=None,
    derandomize=True,
    database=None,
    suppress_health_check=list(HealthCheck),
)
