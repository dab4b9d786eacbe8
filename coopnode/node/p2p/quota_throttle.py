"""Enforce publishing quotas by delaying the relay and sync of excess gossip items.

Items are signed catalog versions (heads) and signed statements, such as ballots. Only verified items count against an
author's quota, so forgeries cannot use it up. Every item counts against the rate limit of the connection that delivered
it.

An author who exceeds the quota enters a cooldown, during which their new catalog versions are queued. When it ends,
only the newest version of each catalog is processed. The cooldown repeats while the author keeps publishing too fast.
See protocol/spec/catalog.md §4.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter, OrderedDict
from collections.abc import Sequence

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.p2p.host import PeerHost
from coopnode.node.state.ingest.pipeline import IngestStatus
from coopnode.node.state.supervision import idle
from coopnode.node.storage import StorageError
from coopnode.node.storage.post_commit import PostCommit
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog.head import SignedHead, StreamId
from coopnode.protocol.catalog.quota import (
    AuthorRateLimiter,
    QuotaCost,
    TokenBucket,
    get_head_cost,
    get_statement_cost,
    make_connection_bucket,
)
from coopnode.protocol.durations import MINUTE_MS
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.p2p.catchup import ReceivedItems
from coopnode.protocol.p2p.items import GossipItem, ItemKind

log = logging.getLogger(__name__)
MIN_COOLDOWN_MS = 1_000
"""Minimum cooldown, and so the shortest interval between relayed catalog updates of an author over quota."""
MAX_DELAYED_STATEMENTS = 2_000
"""Queue limit per author. Evicted statements remain stored and reach other nodes through anti-entropy."""
REQUESTED_COST_DIVISOR = 8
"""Gossip that we requested costs a connection this many times less, because a new node requests everything."""
MAX_READ_PAUSE_MS = 10_000
"""Longest pause in reading from a connection; after a longer one it would be considered dead."""
IDLE_EXPIRY_MS = 10 * MINUTE_MS
"""The state of an author idle for this long is dropped, since their token buckets are full again."""
_HEADS_PER_STEP = 125
"""Heads decoded before other tasks get a turn."""


class DelayedItem(Struct, frozen=True):
    """A validated and stored gossip item that waits for its author's quota before it is relayed and synced."""

    item: GossipItem
    head: SignedHead | None
    source: PeerConnection | None
    pushed: bool


class ThrottleBacklog(Struct, frozen=True):
    """How much of one author's gossip is delayed by their quota, for display. `author` is empty for non-members."""

    author: bytes
    kind: str
    count: int
    wait_ms: int


class AuthorThrottleState(Struct):
    """The quota usage and the held-back gossip of one recently active author."""

    account: AuthorRateLimiter
    last_used_ms: int
    cooldown_until_ms: int | None = None
    """None outside a cooldown. All times here are monotonic."""
    cooldown_started_ms: int = 0
    """Start of the current cooldown."""
    arrivals: Counter[PeerConnection] = msgspec.field(default_factory=Counter)
    """Catalog versions received during this cooldown, per connection; each connection delivers one only once."""
    unvalidated_heads: dict[StreamId, dict[PeerConnection, SignedHead]] = msgspec.field(default_factory=dict)
    """The newest signed version of each catalog from each connection, not yet validated."""
    delayed_heads: dict[bytes, DelayedItem] = msgspec.field(default_factory=dict)
    """Validated catalog versions that wait to be relayed, by storage key."""
    delayed_statements: OrderedDict[bytes, DelayedItem] = msgspec.field(default_factory=OrderedDict)
    """Validated statements that wait to be relayed, by storage key."""

    def get_next_release_ms(self, now_ms: int) -> int | None:
        """Return the earliest time at which one of the author's delayed gossip items is due, or None if none is
        delayed.
        """
        due = [] if self.cooldown_until_ms is None else [self.cooldown_until_ms]
        if self.delayed_statements:
            first = next(iter(self.delayed_statements.values()))
            due.append(now_ms + self.account.get_wait_ms(now_ms, get_statement_cost(first.item.data)))
        return min(due, default=None)

    def start_cooldown(self, now_ms: int, wait_ms: int) -> None:
        """Start or restart the period during which an over-quota author's catalog updates are held back."""
        self.arrivals.clear()
        self.cooldown_until_ms = now_ms + max(wait_ms, MIN_COOLDOWN_MS)
        self.cooldown_started_ms = now_ms


class QuotaThrottle:
    """Rate-limits the gossip that this node processes, per authoring member and per peer connection."""

    def __init__(self, host: PeerHost) -> None:
        self._host = host
        self._authors: dict[bytes, AuthorThrottleState] = {}
        self._connection_buckets: dict[PeerConnection, TokenBucket] = {}
        self._wake = asyncio.Event()
        self.oversized_streams: dict[StreamId, SignedHead] = {}
        """Catalogs that are not synced because they exceed the size quota."""

    # Incoming items

    async def admit(self, connection: PeerConnection, received: ReceivedItems, *, pushed: bool) -> ReceivedItems:
        """Rate-limit a connection and return which of the gossip items that it delivered to validate now.

        With *pushed* (not requested by us), outdated catalog versions are dropped, and those of authors who are over
        their quota are queued.
        """
        count = len(received.heads) + len(received.statements) + len(received.identities)
        await self.pace_connection(connection, count if pushed else count // REQUESTED_COST_DIVISOR)
        if not pushed:
            return received
        heads = self.filter_heads(connection, received.heads[:_HEADS_PER_STEP])
        for start in range(_HEADS_PER_STEP, len(received.heads), _HEADS_PER_STEP):
            await asyncio.sleep(0)
            heads += self.filter_heads(connection, received.heads[start : start + _HEADS_PER_STEP])
        return replace(received, heads=heads)

    async def pace_connection(self, connection: PeerConnection, items: int = 1) -> None:
        """Count *items* against a connection's rate limit and sleep if it is exceeded, which applies backpressure.

        Also sleeps while the peer's own signed statements, such as ballots, are delayed by its quota, so that they do
        not pile up.
        """
        now_ms = self._now_ms()
        bucket = self._connection_buckets.get(connection)
        if bucket is None:
            context = self._host.context
            member_count = len(context.require_state().current)
            self._connection_buckets = {
                other: other_bucket for other, other_bucket in self._connection_buckets.items() if other.is_open
            }
            bucket = self._connection_buckets[connection] = make_connection_bucket(
                member_count, context.get_quota(context.member_id), now_ms
            )
        wait_ms = bucket.force_consume(now_ms, items)
        state = None if connection.peer is None else self._authors.get(connection.peer)
        if state is not None:
            wait_ms = max(
                wait_ms, len(state.delayed_statements) * MINUTE_MS // state.account.quota.statements_per_minute
            )
        if wait_ms:
            await asyncio.sleep(min(wait_ms, MAX_READ_PAUSE_MS) / 1000)

    def filter_heads(self, connection: PeerConnection, new_heads: Sequence[bytes]) -> list[bytes]:
        """Return which of the catalog versions (heads) that a peer pushed to validate now: the newest of each catalog.

        Older versions are dropped. Versions from authors who are over their quota are queued for later.
        """
        malformed: list[bytes] = []
        latest: dict[StreamId, list[SignedHead]] = {}
        for data in new_heads:
            try:
                head = catalog_head.decode_head(data)
            except ProtocolError:
                malformed.append(data)  # ingest will reject and count it
                continue
            state = self._authors.get(head.stream.member_id)
            if state is not None and state.cooldown_until_ms is not None:
                self._queue_head(state, connection, head)
                continue
            candidates = latest.setdefault(head.stream, [])
            if candidates and head.version > candidates[0].version:
                candidates.clear()
            if not candidates or (head.version == candidates[0].version and len(candidates) == 1):
                candidates.append(head)  # two heads with the same version are evidence of equivocation
        return [*malformed, *(head.signed.to_bytes() for candidates in latest.values() for head in candidates)]

    def charge_authors(self, post_commit: PostCommit, source: PeerConnection | None, *, pushed: bool) -> PostCommit:
        """Count new gossip against its authors' quotas; return what to relay and sync now, and delay the rest."""
        now_ms = self._now_ms()
        heads_by_data = {head.signed.to_bytes(): head for head in post_commit.heads}
        if post_commit.roster_changed:
            self._connection_buckets.clear()  # connection rates depend on the number of members
        if not post_commit.items:
            return post_commit
        delayed_heads = []
        items = []
        for item in post_commit.items:
            delayed = DelayedItem(item, heads_by_data.get(item.data), source, pushed)
            if self._charge_or_delay(delayed, now_ms):
                items.append(item)
                continue
            self._host.skip_item(item.item_id)
            if delayed.head is not None:
                delayed_heads.append(delayed.head)
        return replace(
            post_commit, items=items, heads=[head for head in post_commit.heads if head not in delayed_heads]
        )

    def can_fetch(self, head: SignedHead) -> bool:
        """Return whether a catalog version may be synced: it fits the size quota and is not being throttled."""
        author = head.stream.member_id
        if author == self._host.context.member_id:
            return True
        if not self._host.context.get_quota(author).allows_head(head):
            self.oversized_streams[head.stream] = head
            return False
        self.oversized_streams.pop(head.stream, None)
        state = self._authors.get(author)
        return state is None or all(delayed.head != head for delayed in state.delayed_heads.values())

    # Delayed items

    async def run(self) -> None:
        """Release gossip items that were delayed by a quota as they become due. Never returns."""
        while True:
            now_ms = self._now_ms()
            for author, state in list(self._authors.items()):
                await self._release_due(author, state, now_ms)
            due = [
                due_ms for state in self._authors.values() if (due_ms := state.get_next_release_ms(now_ms)) is not None
            ]
            self._wake.clear()
            pause_ms = max(10, min(due, default=now_ms + MINUTE_MS) - self._now_ms())
            await idle(pause_ms / 1000, self._wake)

    def get_backlog(self) -> list[ThrottleBacklog]:
        """Return how much gossip is held back for each author who is over quota, and the minimum remaining wait."""
        now_ms = self._now_ms()
        backlog = []
        for author, state in self._authors.items():
            if state.cooldown_until_ms is not None:
                backlog.append(ThrottleBacklog(author, "heads", 1, max(0, state.cooldown_until_ms - now_ms)))
            if state.delayed_statements:
                drain_ms = len(state.delayed_statements) * MINUTE_MS // state.account.quota.statements_per_minute
                backlog.append(ThrottleBacklog(author, "statements", len(state.delayed_statements), drain_ms))
        return backlog

    # Internals

    def _now_ms(self) -> int:
        return self._host.context.env.monotonic_ms()

    def _get_author_state(self, author: bytes, now_ms: int) -> AuthorThrottleState:
        context = self._host.context
        if not context.require_state().is_member(author):
            author = b""  # applicants share one account, because their number is unbounded
        state = self._authors.get(author)
        quota = context.get_quota(author)
        if state is None:
            state = self._authors[author] = AuthorThrottleState(AuthorRateLimiter(quota, now_ms), now_ms)
        state.account.set_quota(quota, now_ms)
        state.last_used_ms = now_ms
        return state

    def _charge_or_delay(self, delayed: DelayedItem, now_ms: int) -> bool:
        """Count an accepted gossip item against its author's quota and return True, or delay it and return False."""
        item = delayed.item
        if item.kind is ItemKind.IDENTITY or item.author == self._host.context.member_id:
            return True  # identity statements are rare and needed to validate everything else
        state = self._get_author_state(item.author, now_ms)
        if item.kind is ItemKind.STATEMENT:
            if not state.delayed_statements:
                if state.account.try_consume(now_ms, get_statement_cost(item.data)) == 0:
                    return True
                self._wake.set()
            # A newer statement keeps the queue position of the one it replaces.
            state.delayed_statements[item.slot] = delayed
            if len(state.delayed_statements) > MAX_DELAYED_STATEMENTS:
                state.delayed_statements.popitem(last=False)
            return False
        if state.cooldown_until_ms is None:
            cost = self._get_head_cost(delayed.head or catalog_head.decode_head(item.data))
            if (wait_ms := state.account.try_consume(now_ms, cost)) == 0:
                return True
            state.start_cooldown(now_ms, wait_ms)
            self._wake.set()
        state.delayed_heads[item.slot] = delayed
        return False

    def _get_head_cost(self, head: SignedHead, *, skipped_heads: bool = False) -> QuotaCost:
        if not self._host.context.get_quota(head.stream.member_id).allows_head(head):
            return QuotaCost(heads=1)  # its records are not synced
        cost = get_head_cost(head)
        # If earlier heads were skipped, this head's deltas do not apply to our state, so charge for a full sync.
        return cost._replace(bytes=head.record_bytes) if skipped_heads else cost

    def _queue_head(self, state: AuthorThrottleState, connection: PeerConnection, head: SignedHead) -> None:
        heads_by_connection = state.unvalidated_heads.setdefault(head.stream, {})
        queued = heads_by_connection.get(connection)
        if queued is None or head.version > queued.version:
            heads_by_connection[connection] = head
            state.arrivals[connection] += 1
        self._host.skip_item(head.head_id)

    async def _release_due(self, author: bytes, state: AuthorThrottleState, now_ms: int) -> None:
        while state.delayed_statements:
            slot, delayed = next(iter(state.delayed_statements.items()))
            if state.account.try_consume(now_ms, get_statement_cost(delayed.item.data)):
                break
            del state.delayed_statements[slot]
            self._host.relay_items(PostCommit([delayed.item]), delayed.source, pushed=delayed.pushed)
        if state.cooldown_until_ms is not None and state.cooldown_until_ms <= now_ms:
            await self._end_cooldown(state, now_ms)
        if state.get_next_release_ms(now_ms) is None and state.last_used_ms + IDLE_EXPIRY_MS < now_ms:
            del self._authors[author]

    async def _end_cooldown(self, state: AuthorThrottleState, now_ms: int) -> None:
        """Process an author's held-back catalog updates. Keep throttling if the author is still over quota."""
        queued = state.unvalidated_heads
        state.unvalidated_heads = {}
        arrivals = max(state.arrivals.values(), default=0)
        elapsed_ms = now_ms - state.cooldown_started_ms
        skipped_heads = arrivals + len(state.delayed_heads) > 1
        # The cooldown is still active, so these heads are delayed too; the newest is released below.
        for heads_by_connection in queued.values():
            await self._ingest_newest_head(heads_by_connection)
        wait_ms = 0
        for slot, delayed in list(state.delayed_heads.items()):
            cost = self._get_head_cost(catalog_head.decode_head(delayed.item.data), skipped_heads=skipped_heads)
            if wait_ms := state.account.try_consume(now_ms, cost):
                break
            del state.delayed_heads[slot]
            post_commit = PostCommit([delayed.item], heads=[delayed.head] if delayed.head else [])
            self._host.relay_items(post_commit, delayed.source, pushed=delayed.pushed)
        is_too_fast = arrivals * MINUTE_MS > elapsed_ms * state.account.quota.heads_per_minute
        # Heads that arrived during validation also extend the cooldown.
        if wait_ms or state.unvalidated_heads or is_too_fast:
            state.start_cooldown(now_ms, wait_ms)
        else:
            state.cooldown_until_ms = None

    async def _ingest_newest_head(self, heads_by_connection: dict[PeerConnection, SignedHead]) -> None:
        """Validate the catalog versions that a quota delayed, newest first, and store the first valid one."""
        for connection, head in sorted(heads_by_connection.items(), key=lambda entry: entry[1].version, reverse=True):
            try:
                [result] = await self._host.ingest_items(
                    [(ItemKind.HEAD, head.signed.to_bytes())], connection, pushed=True
                )
            except StorageError:
                raise
            except Exception:
                log.exception("Failed to ingest a delayed head")
                continue
            if result.status in (IngestStatus.ACCEPTED, IngestStatus.KNOWN):
                return
