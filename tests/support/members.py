"""Test members with real data directories, a fake clock and an in-memory network.

Fully deterministic: all keys are derived by hashing a name and a counter.
"""

from __future__ import annotations

import shutil
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial, wraps
from itertools import combinations
from pathlib import Path
from typing import Any, ClassVar, Concatenate, ParamSpec, TypeVar, cast

import pytest
from msgspec.structs import replace

from coopnode.common import config
from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import DataDirectory, DirectoryLock
from coopnode.common.environment import Environment
from coopnode.node.p2p.join import save_invitation
from coopnode.node.p2p.messaging import recovery
from coopnode.node.p2p.request_handlers import handle_request, indicates_rollback
from coopnode.node.state import keystore
from coopnode.node.state.catalog_merge import BranchDownload
from coopnode.node.state.charter_presets import CHARTER_PRESETS, CharterPreset
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.state.ingest.pipeline import IngestResult
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.storage import Transaction
from coopnode.node.storage.post_commit import PostCommit
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import ZERO_HASH, SignedHead, StreamId, StreamVersion
from coopnode.protocol.catalog.records import LISTING
from coopnode.protocol.crypto import signing
from coopnode.protocol.governance import invitation, statements
from coopnode.protocol.governance.parameters import PolicyValue
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.p2p import messages
from coopnode.protocol.p2p.catalog_sync import TrieSync
from coopnode.protocol.p2p.items import GossipItem, ItemKind
from coopnode.protocol.p2p.messages import (
    BlocksRequest,
    BlocksResponse,
    ChangesRequest,
    DataRequest,
    PeerResponse,
    TrieResponse,
)
from tests.support.randomness import seeded_random_bytes
from tests.support.snapshots import CoopTemplates as CoopTemplates

P = ParamSpec("P")
T = TypeVar("T")


BEGIN_US = 1_800_000_000_000_000
MINUTE_US = 60_000_000


@dataclass
class FakeClock:
    """A clock that only advances when told to."""

    now_us: int = BEGIN_US

    def tick(self, minutes: float = 1 / 60) -> None:
        self.now_us += int(minutes * MINUTE_US)


def make_environment(clock: FakeClock, name: str) -> Environment:
    return Environment(
        now_ms=lambda: clock.now_us // 1_000,
        now_us=lambda: clock.now_us,
        monotonic_ms=lambda: clock.now_us // 1_000,
        random_bytes=seeded_random_bytes(name),
        shuffle=sorted,
    )


def create_data_dir(path: Path, name: str, **overrides: Any) -> tuple[DataDirectory, bytes]:
    """Create a member's data directory and return it with the recovery seed."""
    data_dir = DataDirectory(path)
    data_dir.create()
    keys, recovery = keystore.generate_keys(seeded_random_bytes(f"keys of {name}"))
    keystore.save_keys(data_dir.keys, keys, None, seeded_random_bytes(f"sealing of {name}"))
    config.save_config(data_dir.config, NodeConfig(name=name, discovery=False, **overrides))
    return data_dir, recovery


@dataclass
class MemberNode:
    """A member's open data directory, without networking."""

    context: NodeContext
    lock: DirectoryLock
    clock: FakeClock

    @property
    def member_id(self) -> bytes:
        return self.context.member_id

    @property
    def phase(self) -> PublisherPhase:
        return self.context.publisher.phase

    @property
    def stream(self) -> StreamId:
        return self.context.publisher.stream

    @property
    def slot(self) -> int:
        return self.context.require_state().slot

    @property
    def own_head(self) -> SignedHead | None:
        return self.context.database.read(self.context.publisher.get_own_head)

    @property
    def version(self) -> StreamVersion:
        head = self.own_head
        assert head is not None
        return head.version

    @property
    def frontier(self) -> bytes:
        return self.context.database.read(lambda tx: tx.gossip_items.get_frontier())

    def get_rejections(self) -> dict[str, int]:
        return self.context.database.read(lambda tx: tx.meta.get_rejection_counts())

    def get_listing(self, author: MemberNode, sku: str) -> bytes | None:
        return self.context.database.read(lambda tx: tx.catalogs.get(author.stream, LISTING, sku.encode()))

    def get_titles(self, author: MemberNode | None = None) -> dict[str, str]:
        """Return the stored listings of `author` (default: this member) as SKU to title."""
        stream = (author or self).stream
        rows = self.context.database.read(lambda tx: dict(tx.catalogs.iter_records(stream, LISTING)))
        return {
            key.decode(): records.decode_record(LISTING, key, value)["title"] for key, value in sorted(rows.items())
        }

    def ingest(self, kind: ItemKind, *data: bytes) -> list[IngestResult]:
        """Ingest items without running the post-commit work."""
        return self.context.write(self.context.ingest_items, [(kind, payload) for payload in data])

    def close(self) -> None:
        self.context.database.close()
        self.lock.release()


def open_member(data_dir: DataDirectory, clock: FakeClock, name: str) -> MemberNode:
    """Open a data directory as at node startup. `name` must differ per run to get distinct instance IDs."""
    context, lock = open_context(data_dir, make_environment(clock, name), None)
    return MemberNode(context, lock, clock)


def sign_head(author: MemberNode, version: StreamVersion, *, seed: bytes | None = None, **changes: Any) -> SignedHead:
    """Sign a head with the key of `author`, as a duplicate node could."""
    fields: dict[str, Any] = {
        "stream": author.stream,
        "version": version,
        "instance": b"instance",
        "prev": ZERO_HASH,
        "state_root": bytes(32),
        "record_count": 0,
        "record_bytes": 0,
        **changes,
    }
    coop_id = author.context.require_coop().coop_id
    return catalog_head.decode_head(
        signing.sign_object(
            catalog_head.HEAD_DOMAIN,
            coop_id,
            catalog_head.encode_head_body(**fields),
            seed or author.context.keys.signing_seed,
        ).to_bytes()
    )


def sign_statement(
    author: MemberNode, kind: str, *, epoch: int = 0, revision: int = 1, coop: bytes | None = None, **fields: Any
) -> bytes:
    """Sign a statement with the key of `author`, bypassing their node."""
    return statements.sign_statement(
        kind,
        member_id=author.member_id,
        epoch=epoch,
        revision=revision,
        coop_id=coop or author.context.require_coop().coop_id,
        seed=author.context.keys.signing_seed,
        fields=fields,
    ).signed.to_bytes()


def sign_contact(author: MemberNode, name: str, *, epoch: int = 0, revision: int = 1) -> bytes:
    return sign_statement(
        author, statements.CONTACT, epoch=epoch, revision=revision, name=name, endpoints=[], relays=[]
    )


def corrupt_signature(data: bytes) -> bytes:
    """Flip one bit in the signature of a signed object."""
    return bytes([data[0] ^ 1]) + data[1:]


def make_listing_row(sku: str, title: str) -> tuple[str, bytes, bytes]:
    key = records.make_listing_key(sku)
    return LISTING, key, records.encode_record(LISTING, key, {"title": title})


@dataclass
class InMemoryCoop:
    """A co-op whose online members receive each other's items immediately."""

    templates: ClassVar[CoopTemplates | None] = None
    """Set by the fixture `copy_coops` while nothing is patched."""

    path: Path
    clock: FakeClock = field(default_factory=FakeClock)
    members: dict[str, MemberNode] = field(default_factory=dict)
    recovery_seeds: dict[str, bytes] = field(default_factory=dict)
    offline: set[str] = field(default_factory=set)
    sent: list[GossipItem] = field(default_factory=list)
    """Every item that any node has sent, in order."""
    is_lost: Callable[[str, str, GossipItem], bool] = lambda source, target, item: False
    """Whether to drop an item between two nodes. Simulates packet loss and partitions."""
    _queue: deque[tuple[str, list[GossipItem]]] = field(default_factory=deque)
    _runs: int = 0

    def __getitem__(self, name: str) -> MemberNode:
        return self.members[name]

    def close(self) -> None:
        for member in self.members.values():
            member.close()

    @property
    def fresh_random_bytes(self) -> Callable[[int], bytes]:
        """A source of random bytes with a seed not used before."""
        self._runs += 1
        return seeded_random_bytes(f"chance {self._runs}")

    # Nodes

    def get_data_dir(self, name: str) -> DataDirectory:
        return DataDirectory(self.path / name)

    def create_member(self, name: str) -> MemberNode:
        self.recovery_seeds[name] = create_data_dir(self.path / name, name, port=8420)[1]
        return self.start(name)

    def start(self, name: str, clock: FakeClock | None = None) -> MemberNode:
        """Start a node. It syncs with no one until `connect` is called."""
        self._runs += 1
        member = self.members[name] = open_member(
            self.get_data_dir(name), clock or self.clock, f"run {self._runs} of {name}"
        )
        return member

    def stop(self, name: str) -> None:
        self.members.pop(name).close()

    def back_up(self, name: str, backup: str) -> None:
        """Stop a node and copy its data directory. The caller restarts it."""
        self.stop(name)
        shutil.copytree(self.path / name, self.path / backup)

    def restore(self, name: str, backup: str, *, only: Iterable[str] | None = None) -> None:
        """Restore a stopped node's data directory from a backup, or just the files in `only`."""
        self.clock.tick()  # A real restore takes time.
        if only is None:
            shutil.rmtree(self.path / name)
            shutil.copytree(self.path / backup, self.path / name)
            return
        for file in only:
            for old in self.path.glob(f"{name}/{file}*"):
                old.unlink()
            for saved in self.path.glob(f"{backup}/{file}*"):
                shutil.copy2(saved, self.path / name / saved.name)

    def get_online_names(self) -> list[str]:
        return [name for name in self.members if name not in self.offline]

    # Operations

    def run_operation(
        self,
        name: str,
        action: Callable[Concatenate[Transaction, NodeContext, P], T],
        /,
        *args: P.args,
        **kw: P.kwargs,
    ) -> T:
        """Run an RPC operation on a node and deliver the resulting items until the queue is empty."""
        context = self.members[name].context
        result, post_commit = context.commit(action, context, *args, **kw)
        self.run_post_commit(name, post_commit)
        self.deliver_all()
        return result

    def run_checks(self, *names: str) -> None:
        for name in names or tuple(self.members):
            context = self.members[name].context
            self.run_post_commit(name, context.commit(context.process_pending)[1])
        self.deliver_all()

    def publish_listings(self, name: str, rows: Mapping[str, str | None]) -> None:
        """Queue listing edits (SKU to title, None to delete) and publish them if that is safe."""

        def publish(tx: Transaction, context: NodeContext) -> None:
            tx.pending_edits.add(
                [
                    (LISTING, sku.encode(), None) if title is None else make_listing_row(sku, title)
                    for sku, title in rows.items()
                ]
            )
            context.publish(tx)

        self.run_operation(name, publish)

    def create_coop(self, *names: str, policy: Mapping[str, PolicyValue] | None = None) -> None:
        """Create a co-op. The first member founds it and the others join one by one.

        `policy` overrides parameters of the charter. While `templates` is set, the nodes are copies of restarted ones.
        """
        policy = policy or {}
        if self.templates is None or self._runs or self.offline:
            self._found_coop(names, policy)
            return

        def build(path: Path) -> InMemoryCoop:
            coop = InMemoryCoop(path, self.clock)
            coop._found_coop(names, policy)
            coop.close()
            for name in names:
                coop.start(name)
            for first, second in combinations(names, 2):
                coop.connect(first, second)
            return coop

        key = InMemoryCoop, names, self.clock.now_us, *policy.items()
        copy = self.templates.copy(key, build, self.path, clock=self.clock)
        self.members.update(copy.members)
        self.recovery_seeds.update(copy.recovery_seeds)
        self.sent.extend(copy.sent)
        self._runs = copy._runs

    def _found_coop(self, names: Sequence[str], policy: Mapping[str, PolicyValue]) -> None:
        self.create_member(names[0])
        self.run_operation(names[0], lambda tx, context: context.create_coop(tx, "North", _build_charter(policy)))
        for name in names[1:]:
            self.create_member(name)
            self.join(name, self.create_invitation(names[0]))
        self.sync_blocks()
        for name in names:
            self.connect(name)

    def create_invitation(self, name: str, uses: int = 1, days: int = 14) -> str:
        def invite(tx: Transaction, context: NodeContext) -> str:
            return context.create_invitation(tx, uses, days, [f"http://{name}.test"])

        return self.run_operation(name, invite)

    def join(self, name: str, text: str, via: str | None = None) -> list[IngestResult]:
        """Join through the node `via` (default: the first one online) and return its ingest results."""
        via = via or next(other for other in self.get_online_names() if other != name)
        parsed = invitation.parse_invitation(text)
        host = self.members[via].context
        context = self.members[name].context
        bundle = host.database.read(lambda tx: tx.blocks.get_genesis())
        assert bundle is not None

        def begin(tx: Transaction) -> bytes:
            context.import_genesis(tx, bundle, parsed.coop_id)
            save_invitation(tx, parsed)
            application = context.create_application(tx, parsed)
            tx.meta.set("application", application)
            return application

        application = context.write(begin)
        self.fetch_blocks(name, via)
        return self.submit_items(via, None, ItemKind.STATEMENT, parsed.statement.signed.to_bytes(), application)

    def sync_blocks(self) -> None:
        """Let lagging online nodes fetch blocks until all are at the same slot."""
        while True:
            slots = {
                name: self.members[name].slot for name in self.get_online_names() if self.members[name].context.coop
            }
            behind = [name for name, slot in slots.items() if slot < max(slots.values())]
            if not behind:
                return
            best = max(slots, key=lambda name: slots[name])
            for name in behind:
                self.fetch_blocks(name, best)
                self.connect(name)
            self.deliver_all()

            if all(
                self[name].slot == slots[name] and self[name].context.env.now_ms() < self[best].context.env.now_ms()
                for name in behind
            ):
                return  # Their clocks are behind, and no node applies a block from its future.

    def connect(self, name: str, *others: str) -> None:
        """Connect a node to the given peers (default: all online nodes) and sync with each."""
        for other in others or tuple(peer for peer in self.get_online_names() if peer != name):
            if other in self.members and other not in self.offline:
                self._sync_pair(name, other)
                self.deliver_all()

    # Delivery

    def deliver_all(self) -> None:
        """Deliver queued items until the queue is empty."""
        while self._queue:
            source, items = self._queue.popleft()
            for name in self.get_online_names():
                context = self.members[name].context
                if name == source or source in self.offline or context.coop is None or not context.is_member:
                    continue
                delivered = [item for item in items if not self.is_lost(source, name, item)]
                # Every node forwards to every other, so most deliveries bring nothing new. Plumtree prunes those.
                if not context.database.read(_holds_all, delivered):
                    _, post_commit = context.commit(
                        context.ingest_items, [(item.kind, item.data) for item in delivered]
                    )
                    self.run_post_commit(name, post_commit)

    def run_post_commit(self, name: str, post_commit: PostCommit) -> None:
        """Do a running node's post-commit work: broadcast and pull."""
        member = self.members[name]
        items = [*post_commit.items, *post_commit.own_items]
        if items and member.context.is_member:
            self.sent.extend(items)
            self._queue.append((name, items))
        for head in post_commit.heads:
            self.pull(name, head)
        if post_commit.recovery_requests:
            member.context.write(recovery.serve_recovery_requests, member.context, post_commit.recovery_requests)
        if post_commit.roster_changed:
            self.run_post_commit(name, member.context.commit(member.context.process_pending)[1])

    def submit_items(self, name: str, source: str | None, kind: ItemKind, *data: bytes) -> list[IngestResult]:
        context = self.members[name].context
        outcomes, post_commit = context.commit(context.ingest_items, [(kind, payload) for payload in data])
        self.run_post_commit(name, post_commit)
        self.deliver_all()
        return outcomes

    def request(self, name: str, message: DataRequest) -> PeerResponse:
        return self.members[name].context.database.read(handle_request, message)

    def fetch_blocks(self, name: str, via: str) -> None:
        context = self.members[name].context
        response = self.request(via, BlocksRequest(0, context.require_state().slot))
        assert isinstance(response, BlocksResponse)
        rejection, post_commit = context.commit(context.import_blocks, response.certificates, response.identities)
        assert rejection is None, rejection
        self.run_post_commit(name, post_commit)

    def pull(self, name: str, head: SignedHead) -> bool:
        """Pull the state of `head` from any online node that has it. Return whether one did."""
        context = self.members[name].context
        if head.stream.member_id == context.member_id:
            return any(self._merge_branch(name, other, head) for other in self.get_online_names() if other != name)
        for other in self.get_online_names():
            if other == name:
                continue
            stream_state = self.members[other].context.database.read(lambda tx: tx.catalogs.get_stream(head.stream))
            if (
                stream_state is None
                or stream_state.head is None
                or catalog_head.decode_head(stream_state.head).version < head.version
            ):
                continue
            context.write(_sync_trie, catalog_head.decode_head(stream_state.head), partial(self.request, other))
            self.run_post_commit(name, context.commit(context.process_pending)[1])
            return True
        return False

    def _merge_branch(self, name: str, peer: str, head: SignedHead) -> bool:
        """Merge another branch of a node's own catalog, and return whether the peer had its records."""
        context = self.members[name].context
        download = context.database.read(BranchDownload, head)
        while not download.walk.is_done:
            for request in download.walk.next_requests():
                response = self.request(peer, request)
                assert isinstance(response, TrieResponse)
                if not (response.items or response.state):
                    return False
                context.database.read(download.receive, request, response)
        self.run_post_commit(name, context.commit(context.merge_branch, head, download.records)[1])
        return True

    def _sync_pair(self, first: str, second: str) -> None:
        pairs = ((first, second), (second, first))
        for name, peer in pairs:
            if self.members[name].slot < self.members[peer].slot:
                self.fetch_blocks(name, peer)
        for name, peer in pairs:
            context = self.members[name].context
            own_heads = self.members[peer].context.database.read(_get_heads, context.member_id)
            if not context.database.read(context.find_unknown_heads, own_heads):
                continue
            unknown, post_commit = context.commit(context.notice_branches, own_heads)
            self.run_post_commit(name, post_commit)
            for head in unknown:
                self._merge_branch(name, peer, head)
            self.submit_items(name, peer, ItemKind.HEAD, *own_heads)
        for name, peer in pairs:
            context = self.members[name].context
            since = context.database.read(_build_since, self.members[peer].member_id)
            if self.members[peer].context.database.read(indicates_rollback, since):
                self.members[peer].context.write(
                    self.members[peer].context.publisher.report_data_loss, context.member_id, since.store_nonce
                )
            changes = self.request(peer, since)
            assert isinstance(changes, messages.ChangesResponse)
            for kind in (ItemKind.IDENTITY, ItemKind.STATEMENT, ItemKind.HEAD):
                if items := getattr(changes, kind.value):
                    self.submit_items(name, peer, kind, *items)
            context.write(_save_cursor, self.members[peer].member_id, changes.store_nonce, changes.cursor)
        for name, peer in pairs:
            context = self.members[name].context
            self.run_post_commit(name, context.commit(context.record_peer_synced, self.members[peer].member_id)[1])
            self.deliver_all()


def built_once(build: Callable[Concatenate[Path, P], T]) -> Callable[Concatenate[Path, P], T]:
    """Decorate a function that sets up an `InMemoryCoop` in a directory, so that tests get copies of its result."""

    @wraps(build)
    def copy_or_build(directory: Path, /, *args: P.args, **kwargs: P.kwargs) -> T:
        if InMemoryCoop.templates is None:
            return build(directory, *args, **kwargs)
        key = build, args, *kwargs.items()
        return InMemoryCoop.templates.copy(key, lambda path: build(path, *args, **kwargs), directory)

    return copy_or_build


def set_up_once(set_up: Callable[[InMemoryCoop], T]) -> Callable[[InMemoryCoop], T]:
    """Like `built_once`, for a fixture that fills the empty co-op of the fixture `net`."""

    @built_once
    def build(directory: Path) -> tuple[InMemoryCoop, T]:
        net = InMemoryCoop(directory)
        return net, set_up(net)

    @wraps(set_up)
    def copy_or_set_up(net: InMemoryCoop) -> T:
        if InMemoryCoop.templates is None or net != InMemoryCoop(net.path):
            return set_up(net)
        copy, result = build(net.path)
        net.__dict__ = copy.__dict__  # The result refers to `copy`, and the test to `net`.
        return result

    return copy_or_set_up


def set_initial_policy(monkeypatch: pytest.MonkeyPatch, policy: Mapping[str, PolicyValue]) -> None:
    """Give every newly created co-op these policy parameters. Where possible, pass them to `create_coop` instead."""
    monkeypatch.setattr(InMemoryCoop, "templates", None)  # They are shared with tests that use the default policy.
    monkeypatch.setitem(cast(dict[str, CharterPreset], CHARTER_PRESETS), "fast", _build_charter(policy))


def _build_charter(policy: Mapping[str, PolicyValue]) -> CharterPreset:
    fast = CHARTER_PRESETS["fast"]
    return replace(fast, policy={**fast.policy, **policy})


def _holds_all(tx: Transaction, items: Iterable[GossipItem]) -> bool:
    return all(tx.gossip_items.get_by_slot(item.kind, item.slot) == item.data for item in items)


def _get_heads(tx: Transaction, member_id: bytes) -> list[bytes]:
    return [item.data for item in tx.gossip_items.list_by_kind(ItemKind.HEAD, member_id)]


def _build_since(tx: Transaction, peer: bytes) -> ChangesRequest:
    nonce, cursor = tx.peers.get_cursor(peer) or (bytes(8), 0)
    return ChangesRequest(0, nonce, cursor, tx.gossip_items.get_frontier())


def _save_cursor(tx: Transaction, peer: bytes, nonce: bytes, cursor: int) -> None:
    tx.peers.set_cursor(peer, nonce, cursor)


def _sync_trie(tx: Transaction, head: SignedHead, send_request: Callable[[DataRequest], PeerResponse]) -> None:
    stream_state = tx.catalogs.get_or_create_stream(head.stream)
    walk = TrieSync(
        head,
        stream_state.local_summaries,
        lambda name, prefix: tx.catalogs.get_staged_summary(stream_state, name, prefix),
    )
    while not walk.is_done:
        for request in walk.next_requests():
            nodes = send_request(request)
            assert isinstance(nodes, TrieResponse)
            for change in walk.receive(request, nodes):
                tx.catalogs.stage_subtree(stream_state, change)
                stream_state = tx.catalogs.get_or_create_stream(head.stream)
    stream_state, _ = tx.catalogs.commit_staged(stream_state)
    assert stream_state.root == head.state_root
    tx.catalogs.set_head(stream_state, head.signed.to_bytes())


def decode_statement(item: GossipItem) -> SignedStatement:
    return statements.decode_statement(item.data)


def get_head_versions(items: Sequence[GossipItem], author: bytes) -> list[tuple[StreamVersion, bytes]]:
    """Return (version, head ID) for each head of `author` in `items`, in order."""
    decoded = [catalog_head.decode_head(item.data) for item in items if item.kind is ItemKind.HEAD]
    return [(head.version, head.head_id) for head in decoded if head.stream.member_id == author]


def force_rename(net: InMemoryCoop, member: str, name: str) -> None:
    """Have a block record a member's new name without the check that an honest node makes first."""

    def sign(tx: Transaction, context: NodeContext) -> None:
        fields = {"slot": context.require_state().slot, "name": name}
        context.sign_statement(tx, statements.RENAME, fields)

    net.run_operation(member, sign)
    net.run_checks()
