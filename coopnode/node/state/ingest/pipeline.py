"""The ingest pipeline: validates and stores every incoming gossip item.

An item is a catalog head (a catalog's signed version and root hash), a signed statement (such as a ballot) or an
identity statement (a key change). Its slot is its storage key; a newer item replaces the one in the same slot.

Does no networking. Runs in a write transaction, so an item is either validated and durable or absent. An item that
depends on a not yet known author, block or proposal is deferred in a bounded in-memory queue and retried later; that is
never counted against the peer that sent it.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Sequence
from contextlib import suppress
from enum import Enum

from msgspec import Struct

from coopnode.node.state import catalog_history, local_coop_state
from coopnode.node.state.ingest import statement_rules
from coopnode.node.state.ingest.consensus_message_limits import ConsensusVoteLimiter
from coopnode.node.state.ingest.stats import IngestStats
from coopnode.node.state.isolation import GOSSIP_JOB, isolate, set_aside
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.gossip_items import StoredItem
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog.head import SignedHead, StreamId
from coopnode.protocol.crypto import identity, signing
from coopnode.protocol.crypto.identity import IdentityStatement, MemberIdentity
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import statements, versions
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import MAX_IDENTITY_STATEMENTS
from coopnode.protocol.p2p.items import GossipItem, ItemKind

MAX_DEFERRED_ITEMS = 2_000
DEFERRED_RETRY_INTERVAL_MS = 3_000
"""How often deferred items are retried when nothing else has changed."""
DEFERRED_KEY = "has_deferred_items"
"""Key in `meta`: set if gossip was deferred since the last full resync. The queue is lost on exit."""
DEFERRABLE_REASONS = frozenset(
    {
        RejectionReason.FUTURE,
        RejectionReason.UNKNOWN_AUTHOR,
        RejectionReason.UNKNOWN_PROPOSAL,
        RejectionReason.NOT_MEMBER,
        RejectionReason.IDENTITY_FROZEN,
        RejectionReason.NEEDS_VOTE,
        RejectionReason.COUNT_IN_PROGRESS,
    }
)


class IngestStatus(Enum):
    """How the pipeline handled a gossip item."""

    ACCEPTED = "accepted"
    KNOWN = "known"
    DEFERRED = "deferred"
    REJECTED = "rejected"


class IngestResult(Struct, frozen=True):
    """The result of validating and storing one gossip item."""

    status: IngestStatus
    item: GossipItem | None = None
    """The item to relay, if it was accepted."""
    head: SignedHead | None = None
    statement: SignedStatement | None = None
    identity_changed: bytes | None = None
    """The member whose key history was extended."""
    reason: RejectionReason | None = None
    detail: str = ""
    newer_head: bytes | None = None
    """Our newer signed version (head) of the same catalog, to send to a peer that had an older one."""


class HeadFunctions(Struct, frozen=True):
    """The functions that decode and verify catalog heads (signed catalog versions).

    The simulator injects memoized ones, so that thousands of nodes in one process verify each head only once.
    """

    decode_head: Callable[[bytes], SignedHead] = catalog_head.decode_head
    verify_head: Callable[[SignedHead, bytes, MemberIdentity], None] = catalog_head.verify_head


class IngestPipeline:
    """Validates and stores gossip items. One per node; writer thread only."""

    def __init__(
        self,
        member_id: bytes,
        now_ms: Callable[[], int],
        head_functions: HeadFunctions | None = None,
        *,
        has_publisher: bool = False,
    ) -> None:
        self._has_publisher = has_publisher
        """Whether a `CatalogPublisher` stores this member's heads. Those from peers are then only verified."""
        self._member_id = member_id
        self._head_functions = HeadFunctions() if head_functions is None else head_functions
        self._now_ms = now_ms
        self._deferred: OrderedDict[tuple[ItemKind, bytes], bytes] = OrderedDict()
        self.coop: LocalCoopView | None = None
        self.reconvened_state: CoopState | None = None
        """The co-op state with replacement tellers, while unresponsive ones are replaced. Set by `ConsensusEngine`."""
        self.ballot_count = 0
        """Number of ballots received. Each might let a poll close early."""
        self.change_count = 0
        """Number of statements received that a block could include.

        The leader rebuilds its proposal only when this grows.
        """
        self.stats = IngestStats()
        self._vote_limiter: ConsensusVoteLimiter | None = None
        self._last_retry_ms = 0
        self._last_retry_coop: LocalCoopView | None = None
        self._has_new_dependency = False
        """Whether a proposal or invitation has arrived that deferred items may depend on."""

    def ingest(self, tx: Transaction, kind: ItemKind, data: bytes) -> IngestResult:
        """Validate one gossip item, store it if valid, and count it in the statistics."""
        result = self.ingest_uncounted(tx, kind, data)
        self._record_stats(kind, result)
        return result

    def ingest_received(self, tx: Transaction, kind: ItemKind, data: bytes, *, is_retry: bool = False) -> IngestResult:
        """Like `ingest`, but set an item aside if it raises. It is then rejected without a reason, blaming no peer."""
        coop = self.coop
        with isolate(tx) as outcome:
            result = self.ingest_uncounted(tx, kind, data)
        if outcome.error is not None:
            self.coop = coop
            self._vote_limiter = None
            key = f"{kind.value} {get_object_id(data).hex()}"
            author = self._find_author(tx, kind, data)
            set_aside(tx, GOSSIP_JOB, key, outcome.error, self._now_ms(), member_id=author, payload=data)
            tx.meta.set_int(DEFERRED_KEY, 1)  # fetch it again after a restart, even if its job is discarded
            result = IngestResult(IngestStatus.REJECTED, detail="internal error")
        if not is_retry or result.status is not IngestStatus.DEFERRED:  # a deferral was already counted on arrival
            self._record_stats(kind, result)
        return result

    def _find_author(self, tx: Transaction, kind: ItemKind, data: bytes) -> bytes:
        """Return the member that an item names as its author, or b"" for a stranger or if it cannot be read."""
        with suppress(Exception):
            if kind is ItemKind.HEAD:
                author = catalog_head.decode_head(data).stream.member_id
            elif kind is ItemKind.STATEMENT:
                author = statements.decode_statement(data).member_id
            else:
                author = self._get_member_id(tx, identity.decode_identity_statement(data)) or b""
            if author in self._require_coop().state.members:
                return author
        return b""

    def _record_stats(self, kind: ItemKind, result: IngestResult) -> None:
        new_head = result.head if result.status is IngestStatus.ACCEPTED else None
        self.stats.record(kind, result.status.value, result.reason, new_head, self._now_ms())

    def ingest_uncounted(self, tx: Transaction, kind: ItemKind, data: bytes) -> IngestResult:
        """Validate and store a gossip item like `ingest`, but without counting it in the statistics."""
        try:
            return self._process_item(tx, kind, data)
        except ProtocolError as rejection:
            if rejection.reason in DEFERRABLE_REASONS:
                self._defer(tx, kind, data, rejection.reason)
                return IngestResult(IngestStatus.DEFERRED, reason=rejection.reason, detail=rejection.detail)
            if rejection.reason in (RejectionReason.STALE, RejectionReason.SUPERSEDED):
                return IngestResult(
                    IngestStatus.KNOWN,
                    reason=rejection.reason,
                    detail=rejection.detail,
                    newer_head=self._get_newer_head(tx, kind, data),
                )
            tx.meta.record_rejection(rejection.reason.value, rejection.detail, self._now_ms())
            return IngestResult(IngestStatus.REJECTED, reason=rejection.reason, detail=rejection.detail)

    def retry_deferred(self, tx: Transaction) -> list[IngestResult]:
        """Retry the gossip items that were waiting for missing data.

        Does nothing until new data has arrived or the retry interval has passed, so that an attacker cannot slow the
        node down by filling the queue.
        """
        now_ms = self._now_ms()
        interval_elapsed = abs(now_ms - self._last_retry_ms) >= DEFERRED_RETRY_INTERVAL_MS
        if not self._deferred or not (
            interval_elapsed or self._has_new_dependency or self.coop is not self._last_retry_coop
        ):
            return []
        self._last_retry_coop = self.coop
        self._last_retry_ms = now_ms
        self._has_new_dependency = False
        deferred = list(self._deferred.items())
        self._deferred.clear()
        return [self.ingest_received(tx, kind, data, is_retry=True) for (kind, _), data in deferred]

    def snapshot(self) -> tuple[LocalCoopView | None, OrderedDict[tuple[ItemKind, bytes], bytes]]:
        """Return a copy of the in-memory state, for `restore` if the transaction fails."""
        return self.coop, self._deferred.copy()

    def restore(self, saved_state: tuple[LocalCoopView | None, OrderedDict[tuple[ItemKind, bytes], bytes]]) -> None:
        """Roll back the in-memory state after a failed transaction."""
        self.coop, self._deferred = saved_state
        self.reconvened_state = self._vote_limiter = None
        self._has_new_dependency = True  # items retried in the failed transaction must be retried again

    @property
    def deferred_count(self) -> int:
        """Number of gossip items waiting for an unknown author, block or proposal."""
        return len(self._deferred)

    def reverify_member(self, tx: Transaction, member_id: bytes) -> None:
        """Verify a member's stored gossip again after a key change, and delete the invalid items.

        A catalog whose signature is now invalid is no longer served.
        """
        coop = self._require_coop()
        identity = coop.get_identity(member_id)
        for kind in (ItemKind.HEAD, ItemKind.STATEMENT):
            for item in tx.gossip_items.list_by_kind(kind, member_id):
                try:
                    if identity is None:
                        raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "the identity is no longer known")
                    if kind is ItemKind.HEAD:
                        self._head_functions.verify_head(
                            self._head_functions.decode_head(item.data), coop.coop_id, identity
                        )
                    else:
                        statement_rules.verify_author(statements.decode_statement(item.data), coop)
                except ProtocolError:
                    for removed in (
                        item,
                        *tx.gossip_items.list_by_topic(item.item_id),
                    ):  # remove a proposal's dependent statements with it
                        tx.gossip_items.delete(removed.item_id)
                    if kind is ItemKind.HEAD:
                        self._clear_head(tx, self._head_functions.decode_head(item.data).stream)

    def _clear_head(self, tx: Transaction, stream: StreamId) -> None:
        if stream.member_id == self._member_id:
            catalog_history.keep_rejected_head(tx, stream)
        tx.catalogs.clear_head(stream)

    def store_identity(self, tx: Transaction, member_id: bytes, statement: IdentityStatement) -> None:
        """Store a signed key change that was already verified as part of the genesis or a block."""
        if not tx.gossip_items.contains(statement.statement_id):
            data = statement.signed.to_bytes()
            self._store_item(tx, ItemKind.IDENTITY, statement.statement_id, statement.statement_id, member_id, data)

    def verify_head(self, head: SignedHead) -> None:
        """Raise ProtocolError unless a current member has signed a head, and its time has come."""
        coop = self._require_coop()
        identity = coop.get_identity(head.stream.member_id)
        if identity is None:
            raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "the author of the head is not known yet")
        self._head_functions.verify_head(head, coop.coop_id, identity)
        if not coop.state.is_member(head.stream.member_id):
            raise ProtocolError(RejectionReason.NOT_MEMBER, "the author of the head is not a member of the co-op")
        catalog_head.check_not_future(head, self._now_ms())

    # Per-kind validation

    def _process_item(self, tx: Transaction, kind: ItemKind, data: bytes) -> IngestResult:
        match kind:
            case ItemKind.HEAD:
                return self._process_head(tx, data)
            case ItemKind.STATEMENT:
                return self._process_statement(tx, data)
            case ItemKind.IDENTITY:
                return self._process_identity(tx, data)

    def _process_head(self, tx: Transaction, data: bytes) -> IngestResult:
        head = self._head_functions.decode_head(data)
        if tx.gossip_items.contains(head.head_id):
            return IngestResult(IngestStatus.KNOWN, head=head)
        self.verify_head(head)
        if self._has_publisher and head.stream.member_id == self._member_id:
            return IngestResult(IngestStatus.KNOWN, head=head)
        slot = get_head_slot(head)
        current_data = tx.gossip_items.get_by_slot(ItemKind.HEAD, slot)
        current = None if current_data is None else self._head_functions.decode_head(current_data)
        try:
            catalog_head.check_head_supersedes(head, current)
        except ProtocolError as rejection:
            if rejection.reason is not RejectionReason.EQUIVOCATION or current is None:
                raise
            self._store_equivocation(tx, ItemKind.HEAD, slot, current.signed.to_bytes(), data, head.stream.member_id)
            return IngestResult(
                IngestStatus.ACCEPTED,
                GossipItem(ItemKind.HEAD, get_evidence_slot(slot), data, head.stream.member_id),
                head=head,
                reason=rejection.reason,
            )
        self._store_item(tx, ItemKind.HEAD, slot, head.head_id, head.stream.member_id, data)
        self._clear_equivocation(tx, ItemKind.HEAD, slot)
        return IngestResult(
            IngestStatus.ACCEPTED, GossipItem(ItemKind.HEAD, slot, data, head.stream.member_id), head=head
        )

    def _process_statement(self, tx: Transaction, data: bytes) -> IngestResult:
        statement = statements.decode_statement(data)
        if tx.gossip_items.contains(statement.statement_id):
            return IngestResult(IngestStatus.KNOWN, statement=statement)
        coop = self._require_coop()
        if statement.kind != statements.CONTACT:
            versions.check_supported(coop.state.needed_version)
        if statement.kind != statements.APPLICATION:  # an application carries its author's identity
            statement_rules.verify_author(statement, coop)
            statement_rules.check_signing_time(statement, self._now_ms())
        statement_rules.check_author(statement, coop.state)
        if self._vote_limiter is None or self._vote_limiter.finalized_state is not coop.state:
            self._vote_limiter = ConsensusVoteLimiter(coop.state)
        topic = statement_rules.validate_statement(
            statement,
            statement_rules.ValidationContext(tx, coop, self._now_ms(), self.reconvened_state, self._vote_limiter),
        )
        current_data = tx.gossip_items.get_by_slot(ItemKind.STATEMENT, statement.slot)
        current = None if current_data is None else statements.decode_statement(current_data)
        if current is None or statement.order >= current.order:  # Anyone can replay an old ballot, which is rejected.
            statement_rules.verify_proofs(statement, coop.state)
        try:
            statements.check_statement_supersedes(statement, current)
        except ProtocolError as rejection:
            if rejection.reason is not RejectionReason.EQUIVOCATION or current is None:
                raise
            self._store_equivocation(
                tx, ItemKind.STATEMENT, statement.slot, current.signed.to_bytes(), data, statement.member_id, topic
            )
            item = GossipItem(ItemKind.STATEMENT, get_evidence_slot(statement.slot), data, statement.member_id)
            return IngestResult(IngestStatus.ACCEPTED, item, statement=statement, reason=rejection.reason)
        self._store_item(
            tx, ItemKind.STATEMENT, statement.slot, statement.statement_id, statement.member_id, data, topic
        )
        self._clear_equivocation(tx, ItemKind.STATEMENT, statement.slot)
        self._has_new_dependency = self._has_new_dependency or statement.kind in (
            statements.PROPOSAL,
            statements.INVITATION,
        )
        self.change_count += statement.kind not in statement_rules.NON_ACTION_KINDS
        self.ballot_count += statement.kind == statements.BALLOT
        return IngestResult(
            IngestStatus.ACCEPTED,
            GossipItem(ItemKind.STATEMENT, statement.slot, data, statement.member_id),
            statement=statement,
        )

    def _process_identity(self, tx: Transaction, data: bytes) -> IngestResult:
        statement = identity.decode_identity_statement(data)
        if tx.gossip_items.contains(statement.statement_id):
            return IngestResult(IngestStatus.KNOWN)
        coop = self._require_coop()
        member_id = self._get_member_id(tx, statement)
        if member_id is None or coop.get_identity(member_id) is None:
            raise ProtocolError(
                RejectionReason.UNKNOWN_AUTHOR, "the member of this identity statement is not known yet"
            )
        if statement.prev is not None:
            previous = tx.gossip_items.get_by_id(statement.prev)
            assert previous is not None
            identity.get_signer_priority(statement, identity.decode_identity_statement(previous.data))
        _check_identity_quota(statement, tx.gossip_items.list_by_kind(ItemKind.IDENTITY, member_id))
        self._store_item(tx, ItemKind.IDENTITY, statement.statement_id, statement.statement_id, member_id, data)
        self.change_count += 1
        self.coop = coop.with_identities({**coop.identities, **local_coop_state.load_identities(tx, coop, member_id)})
        if self.coop.get_identity(member_id) != coop.get_identity(member_id):
            self.reverify_member(tx, member_id)
        item = GossipItem(ItemKind.IDENTITY, statement.statement_id, data, member_id)
        return IngestResult(IngestStatus.ACCEPTED, item, identity_changed=member_id)

    # Internals

    def _get_member_id(self, tx: Transaction, statement: IdentityStatement) -> bytes | None:
        if statement.prev is None:
            return statement.member_id
        member_id: bytes | None = tx.gossip_items.get_member_id(statement.prev)
        return member_id

    def _require_coop(self) -> LocalCoopView:
        if self.coop is None:
            raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "this node does not belong to a co-op yet")
        return self.coop

    def _store_item(
        self,
        tx: Transaction,
        kind: ItemKind,
        slot: bytes,
        item_id: bytes,
        member_id: bytes,
        data: bytes,
        topic: bytes | None = None,
    ) -> None:
        tx.gossip_items.save(kind, slot, item_id, member_id, data, self._now_ms(), topic)

    def _store_equivocation(
        self,
        tx: Transaction,
        kind: ItemKind,
        slot: bytes,
        current: bytes,
        other: bytes,
        member_id: bytes,
        topic: bytes | None = None,
    ) -> None:
        """Store two conflicting gossip items by one author: the one with the lower ID wins, the other is evidence.

        If more than two conflict, only the two with the lowest IDs are kept, so that all nodes store the same pair.
        """
        evidence = tx.gossip_items.get_by_slot(kind, get_evidence_slot(slot))
        conflicting = signing.rank_conflicting([current, other, evidence or current])
        if other not in conflicting[:2]:
            raise ProtocolError(RejectionReason.STALE, "two conflicting items of this author are already stored")
        tx.gossip_items.add_evidence(slot, (current, other), self._now_ms())
        for data in (current, evidence):
            if data is not None:
                tx.gossip_items.delete(get_object_id(data))
        self._store_item(tx, kind, slot, get_object_id(conflicting[0]), member_id, conflicting[0], topic)
        self._store_item(
            tx, kind, get_evidence_slot(slot), get_object_id(conflicting[1]), member_id, conflicting[1], topic
        )

    def _clear_equivocation(self, tx: Transaction, kind: ItemKind, slot: bytes) -> None:
        """Delete the losing one of two conflicting gossip items, once a newer item supersedes both.

        A copy is kept as evidence of the conflict.
        """
        other = tx.gossip_items.get_by_slot(kind, get_evidence_slot(slot))
        if other is not None:
            tx.gossip_items.delete(get_object_id(other))

    def _defer(self, tx: Transaction, kind: ItemKind, data: bytes, reason: RejectionReason) -> None:
        key = get_object_id(data)
        if kind is ItemKind.HEAD and reason not in (RejectionReason.UNKNOWN_AUTHOR, RejectionReason.IDENTITY_FROZEN):
            # The signature is verified, so keep only the newest head per stream. An unverified head must not displace
            # another.
            head = self._head_functions.decode_head(data)
            key = get_head_slot(head)
            queued = self._deferred.get((kind, key))
            if queued is not None and self._head_functions.decode_head(queued).version > head.version:
                return
        self._deferred[kind, key] = data
        if len(self._deferred) > MAX_DEFERRED_ITEMS:
            self._deferred.popitem(last=False)
        # The queue is lost on exit although the peer cursors have advanced; see NodeContext._start.
        tx.meta.set_int(DEFERRED_KEY, 1)

    def _get_newer_head(self, tx: Transaction, kind: ItemKind, data: bytes) -> bytes | None:
        if kind is not ItemKind.HEAD:
            return None
        return tx.gossip_items.get_by_slot(kind, get_head_slot(self._head_functions.decode_head(data)))


def _check_identity_quota(statement: IdentityStatement, stored: Sequence[StoredItem]) -> None:
    """Limit a member's key changes per era, so that a thief cannot use up the room for the recovery."""
    if len(stored) < MAX_IDENTITY_STATEMENTS:
        return
    count = sum(identity.decode_identity_statement(item.data).era == statement.era for item in stored)
    if count >= MAX_IDENTITY_STATEMENTS or len(stored) >= 3 * MAX_IDENTITY_STATEMENTS:
        raise ProtocolError(RejectionReason.QUOTA, f"an identity has at most {MAX_IDENTITY_STATEMENTS} statements")


def get_head_slot(head: SignedHead) -> bytes:
    """Return the storage key for a catalog's latest signed version: member ID and stream (catalog part) number."""
    return head.stream.member_id + bytes([head.stream.number])


def get_evidence_slot(slot: bytes) -> bytes:
    """Return the storage key for the second of two conflicting gossip items, which is kept as evidence."""
    return b"evidence/" + slot


def get_object_id(data: bytes) -> bytes:
    """Return the ID of a signed object."""
    return signing.parse_signed_object(data, len(data)).object_id
